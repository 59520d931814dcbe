//go:build slow

package fleet

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/virtual"
)

// inFleet runs a test with a fleet in some zones, whose counted keys have a hit. The zone "-" is none.
func inFleet(t *testing.T, zones string, test func(*fleet), changes ...func(*machine)) {
	bubble.Run(t, func(t *testing.T) {
		f := newCloud(t, 1).newFleet(zones, changes...)
		f.charge(f.running[0])
		time.Sleep(5 * time.Second) // so no member counts as new
		test(f)
	})
}

// says waits until a node gives a reason for not being ready.
func (f *fleet) says(m *machine, reason string) {
	f.t.Helper()
	f.Within(20*time.Second, m.NodeID+" to say "+reason, func() error { return wantText(fmt.Sprint(m.Node.Ready()), reason) })
}

func wantText(got, want string) error {
	if !strings.Contains(got, want) {
		return fmt.Errorf("%q is not in: %s", want, got)
	}
	return nil
}

func (f *fleet) wantMembers(want int) {
	f.t.Helper()
	if got := len(f.members().GetMembers()); got != want {
		f.t.Fatalf("%d members, want %d:\n%s", got, want, f.run("cluster", "members"))
	}
}

func TestFleetLosesEachZoneAfterRestarts(t *testing.T) {
	inFleet(t, "abca", func(f *fleet) {
		for _, m := range f.machines() {
			f.stop(m)
			f.startAgain(m)
			f.verify()
		}
		for _, zone := range zonesOf(f.running) {
			f.startAgain(f.loseZone(zone)...)
			f.verify()
		}
	})
}

func TestFleetLosesTwoVoters(t *testing.T) {
	inFleet(t, "-----", func(f *fleet) {
		voters, _ := f.voters()
		f.vanish(voters[0])
		time.Sleep(20 * time.Second)
		f.vanish(voters[1])
		f.Within(30*time.Second, "exact counts", f.exact)
		f.change()
		f.verify()
	})
}

func TestFleetAndItsNeighbourStayApart(t *testing.T) {
	for _, seeds := range neighbourSeeds {
		t.Run(seeds, func(t *testing.T) {
			inFleet(t, "-----", func(f *fleet) {
				stopped, vanished := f.running[3], f.running[4]
				f.stop(stopped)
				f.foundNeighbour(stopped.Place, seeds)
				f.vanish(vanished)
				f.foundNeighbour(vanished.Place, seeds)
			})
		})
	}
}

func TestFleetDialsAFreshNodeWhoseSeedIsDown(t *testing.T) {
	inFleet(t, "-----", func(f *fleet) {
		_, others := f.voters()
		f.vanish(others...)
		time.Sleep(time.Minute) // gossip forgets them
		for _, expect := range []int{0, 1, 3} {
			stranger := f.newMachine(others[0].Place, "")
			stranger.Join, stranger.BootstrapExpect = []string{stranger.GossipAddr, f.seedAt(f.newPlace())}, expect
			f.start(stranger)
			time.Sleep(20 * time.Second)
			f.says(stranger, "dials this node, but no address of --join leads to it")
			f.vanish(stranger)
			time.Sleep(10 * time.Second)
		}
		emptied := f.newMachine(others[0].Place, "")
		emptied.Join = []string{others[1].GossipAddr}
		f.start(emptied)
		f.settle()
	})
}

func TestFleetWithoutAQuorumFoundsNoOtherCluster(t *testing.T) {
	for _, virtual := range []bool{false, true} {
		t.Run(fmt.Sprint("virtual address: ", virtual), func(t *testing.T) {
			inFleet(t, "---", func(f *fleet) {
				if virtual {
					f.useVirtualAddress()
				}
				f.vanish(f.running[:2]...)
				for range 6 {
					if len(f.running) == 3 {
						f.vanish(f.running[0])
					}
					m := f.newMachine(f.newPlace(), "")
					m.BootstrapExpect = 3
					f.start(m)
					time.Sleep(20 * time.Second)
				}
				for range 2 { // and after a restart of all
					all := f.machines()
					for _, m := range all {
						f.says(m, "founds no other: start a member")
					}
					f.vanish(all...)
					f.startAgain(all...)
					time.Sleep(20 * time.Second)
				}
			})
		})
	}
}

func TestFleetIsReplacedAgainAndAgain(t *testing.T) {
	rounds := 50
	if testing.Short() {
		rounds = 6
	}
	inFleet(t, "----", func(f *fleet) {
		counts, tight, stop := f.sendTraffic()
		defer stop()
		most := 0
		for range rounds {
			f.vanish(f.running[0])
			f.add("")
			for range 35 {
				time.Sleep(time.Second)
				most = max(most, len(f.members().GetMembers()))
			}
		}
		sent, denied, unanswered := counts.sent.Load(), counts.denied.Load(), counts.unanswered.Load()
		f.t.Logf("at most %d members; of %d checks, %d were denied and %d not answered", most, sent, denied, unanswered)
		f.t.Logf("with a burst of one second, %d of %d checks were denied", tight.denied.Load(), tight.sent.Load())
		if most > 7 || 1000*denied >= sent || 10_000*unanswered > sent {
			f.t.Error("want at most 7 members, under 0.1 % denied and 99.99 % answered")
		}
		// WeirDegraded looks back two minutes, so those count from the end of the last failover and its evaluation.
		const failover = 15 * time.Second
		time.Sleep(failover + 2*time.Minute - 35*time.Second)
		f.wantMembers(4)
		f.verify()
		f.Must(wantText(f.run("doctor"), "all is well"))
	})
}

func TestFleetKeepsTheMinuteUnderNewLeaders(t *testing.T) {
	inFleet(t, "-----", func(f *fleet) {
		_, dead := f.voters()
		f.vanish(dead...)
		began := time.Now()
		time.Sleep(10 * time.Second)
		f.add("")
		f.settle()
		for _, m := range f.machines() { // no process has seen the minute begin, and a restart replaces nobody
			f.stop(m)
			f.startAgain(m)
			f.awaitReady(time.Minute, m)
		}
		time.Sleep(59*time.Second - time.Since(began))
		f.wantMembers(6)
		time.Sleep(7 * time.Second)
		f.wantMembers(5)
		for _, m := range dead { // an operator's script need not know which one was replaced
			f.run("cluster", "remove", m.NodeID)
		}
		f.wantMembers(4)
	})
}

func TestFleetKeepsAnExpectedMember(t *testing.T) {
	file := filepath.Join(t.TempDir(), "members")
	if err := os.WriteFile(file, []byte("ip-1 ip-2 ip-3 ip-4"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect := func(m *machine) { m.ExpectedMembers = file }
	inFleet(t, "---", func(f *fleet) {
		f.vanish(f.running[0])
		m := f.newMachine(f.newPlace(), "")
		expect(m)
		f.start(m)
		time.Sleep(90 * time.Second)
		f.wantMembers(4)
	}, expect)
}

// replaceBehindACut cuts machines off from all others, and waits until new ones have replaced them. Clients still reach them.
func (f *fleet) replaceBehindACut(cut ...*machine) (mend func()) {
	f.unlist(cut...)
	var hosts []netip.Addr
	for place := range 2 * (f.places + len(cut)) { // the others may also restart at new addresses
		hosts = append(hosts, virtual.HostOf(place))
	}
	var mends []func()
	for _, m := range cut {
		mends = append(mends, bubble.Network().Cut(m.Host(), hosts...))
	}
	for range cut {
		f.add("")
	}
	time.Sleep(70 * time.Second)
	f.wantMembers(len(f.running))
	return func() {
		for _, mend := range mends {
			mend()
		}
		f.list(slices.Concat(f.running, cut))
	}
}

// Two nodes are cut off, so some keys have no other copy.
func TestFleetTakesReplacedNodesBack(t *testing.T) {
	inFleet(t, "-----", func(f *fleet) {
		voters, others := f.voters()
		mend := f.replaceBehindACut(voters[0], others[0])
		f.charge(voters[0])
		f.charge(f.running[0])
		mend()
		f.verify()
	})
}

// The day of the row begins after the failover, so only the hits of the replaced node can be missing.
func TestFleetMarksRowsWhileAReplacedNodeMayReturn(t *testing.T) {
	for _, end := range []string{"returns", "is removed", "stays away", "outlasts a stop of all"} {
		t.Run(end, func(t *testing.T) {
			if testing.Short() && end == "stays away" {
				t.Skip("it takes ten minutes of virtual time")
			}
			bubble.Run(t, func(t *testing.T) {
				time.Sleep(12*time.Hour - time.Minute)
				markRowsOfReplacedNode(newCloud(t, 1).newFleet("---"), end)
			})
		})
	}
}

const otherDomain = `domain: other
policies:
  - {name: calls, key: [client], meter: true, limits: [{name: monthly, algorithm: fixed_window, rate: 10000000/month, cost: {attribute: tokens}}]}
`

func markRowsOfReplacedNode(f *fleet, end string) {
	f.run("policy", "apply", "--yes", f.File(otherDomain))
	time.Sleep(5 * time.Second)
	// Some partitions of a leader that is cut off wait for its copies. There are enough keys to meet those.
	const keys = 60
	voters, _ := f.voters()
	cut, began := voters[0], time.Now()
	mend := f.replaceBehindACut(cut)
	for i := range 2 * keys {
		_, err := voters[i%2].Limiter().Check(f.t.Context(), apitest.Request("other", "client", fmt.Sprint("c", i/2), "tokens", "10"))
		f.Must(err)
	}
	wantRow := func(want string) {
		f.t.Helper()
		f.awaitRows(15*time.Second, "the row "+want, "other", keys, func(used int64, marks []string) bool {
			return fmt.Sprint(used, marks) == want
		})
	}
	wantRow("10 [pending]")
	switch end {
	case "returns":
		mend()
		f.settle()
		wantRow("20 [degraded]") // half of it was admitted on a share
	case "is removed":
		f.run("cluster", "remove", cut.NodeID)
		wantRow("10 [lost]")
	case "stays away":
		time.Sleep(10*time.Minute - time.Since(began))
		wantRow("10 [pending]")
		time.Sleep(15 * time.Second)
		wantRow("10 [lost]")
	default:
		f.startAgain(f.stopEach(f.machines())...)
		f.settle()
		wantRow("10 [pending]")
	}
}

func TestFleetNotesAReplacement(t *testing.T) {
	inFleet(t, "----", func(f *fleet) {
		gone := f.running[0]
		f.vanish(gone)
		f.add("")
		time.Sleep(45 * time.Second)
		said := f.run("doctor") // which must exit with 0
		f.Must(wantText(said, gone.NodeID+" does not respond, and a new member takes its place"))
	})
}

func TestFleetNamesAWrongAdvertise(t *testing.T) {
	inFleet(t, "---", func(f *fleet) {
		m, nowhere := f.newMachine(f.newPlace(), ""), f.newPlace()
		m.Advertise = virtual.HostOf(nowhere).String()
		f.start(m)
		f.says(m, f.Address(nowhere, virtual.PeerPort)+", which --advertise sets")
		for _, want := range []string{"hears a peer but cannot dial it", f.Address(nowhere, virtual.PeerPort), "connection refused"} {
			f.Within(15*time.Second, "the doctor", func() error { return wantText(f.problems(), want) })
		}
		f.stop(m)
		m.Advertise = ""
		f.start(m)
		f.verify()
		time.Sleep(30 * time.Second)
		if problems := f.problems(); strings.Contains(problems, "cannot dial") {
			f.t.Errorf("after the repair the doctor finds %s", problems)
		}
	})
}

// These are the steps of docs/fleets.md.
func TestFleetIsFoundedFromOutside(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		f := newCloud(t, 1).emptyFleet()
		f.useVirtualAddress()
		for _, zone := range []string{"a", "b", "c"} {
			f.add(zone)
		}
		founder := f.newMachine(f.newPlace(), "")
		founder.BootstrapExpect = 1
		f.start(founder)
		f.settle()
		f.stop(founder)
		f.change()
		f.verify()
	})
}
