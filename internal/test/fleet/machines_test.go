//go:build slow

package fleet

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/virtual"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type machine = virtual.Machine

// A cloud hands out the addresses of fleets in virtual time.
type cloud struct {
	*virtual.Cluster
	t      *testing.T
	random *rand.Rand
	// moves draws which restarts get a new address. It is apart from random, so that it changes no seed's events.
	moves  *rand.Rand
	places int
	// unplugged has, for each address that drops all packets, the function that ends this.
	unplugged map[int]func()
}

// A fleet is a group of machines that should be one cluster, and the books of its client.
type fleet struct {
	*cloud
	// seeds is the --join of new machines. At first it names seedFile, which lists the running machines as a DNS name would.
	seeds    []string
	seedFile string
	changes  int // of the policies
	charged  int // the hits of each counted key
	firstKey int // of the counted keys
	// mayBeCold is set if a key's owner and replica may have been lost together. Its verdicts then say cold until its window ends.
	mayBeCold bool

	mu      sync.Mutex
	running []*machine // written under mu, by the test's goroutine
}

func newCloud(t *testing.T, seed uint64) *cloud {
	return &cloud{
		Cluster: virtual.New(t, seed), t: t,
		random: rand.New(rand.NewPCG(seed, 2)), moves: rand.New(rand.NewPCG(seed, 3)), unplugged: map[int]func(){},
	}
}

func (c *cloud) newPlace() int {
	c.places++
	return c.places - 1
}

// seedAt returns the gossip address of a place.
func (c *cloud) seedAt(place int) string { return c.Address(place, virtual.GossipPort) }

// pause sleeps for a random time of less than most seconds.
func (c *cloud) pause(most int) {
	time.Sleep(time.Duration(c.random.IntN(most*1000)) * time.Millisecond)
}

func (c *cloud) emptyFleet() *fleet {
	f := &fleet{cloud: c, seedFile: filepath.Join(c.t.TempDir(), "seeds")}
	f.seeds = []string{"file:" + f.seedFile}
	return f
}

// newFleet starts a machine in each of some zones, which are letters. The first three found the cluster.
func (c *cloud) newFleet(zones string, changes ...func(*machine)) *fleet {
	f := c.emptyFleet()
	for i, zone := range zones {
		m := f.newMachine(c.newPlace(), strings.Trim(string(zone), "-"))
		if i < 3 {
			m.BootstrapExpect = 3
		}
		for _, change := range changes {
			change(m)
		}
		f.start(m)
	}
	f.settle()
	f.change()
	return f
}

// newMachine returns a machine with an empty disk, whose id is derived from its address.
func (f *fleet) newMachine(place int, zone string) *machine {
	m := f.NewMachine(fmt.Sprint("ip-", place+1), place)
	m.Zone, m.Join, m.BucketMemory = zone, f.seeds, 16<<20
	return m
}

// add starts a new machine at a new address.
func (f *fleet) add(zone string) *machine { return f.start(f.newMachine(f.newPlace(), zone)) }

// startElsewhere starts a stopped machine at a new address, as Kubernetes starts the pod of a StatefulSet.
func (f *fleet) startElsewhere(m *machine) *machine {
	f.Move(m, f.newPlace())
	return f.start(m)
}

// startAgain starts stopped machines, and draws for each whether it gets a new address.
func (f *fleet) startAgain(machines ...*machine) {
	for _, m := range machines {
		if f.moves.IntN(2) == 0 {
			f.Move(m, f.newPlace())
		}
		f.start(m)
	}
}

func (f *fleet) start(m *machine) *machine {
	if plugIn := f.unplugged[m.Place]; plugIn != nil {
		plugIn()
		delete(f.unplugged, m.Place)
	}
	f.Start(m)
	f.Connect(m)
	f.list(append(f.machines(), m))
	return m
}

func (f *fleet) machines() []*machine {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.running)
}

// seedsOf returns the content of a seed file that lists some machines.
func seedsOf(machines []*machine) (seeds []byte) {
	for _, m := range machines {
		seeds = fmt.Appendln(seeds, m.GossipAddr)
	}
	return seeds
}

// list makes some machines those that seeds and clients find.
func (f *fleet) list(running []*machine) {
	f.Must(atomicfile.Write(f.seedFile, seedsOf(running)))
	f.mu.Lock()
	defer f.mu.Unlock()
	f.running = running
}

func (f *fleet) unlist(gone ...*machine) { f.list(virtual.Without(f.machines(), gone...)) }

// stop stops nodes gracefully, all at the same time.
func (f *fleet) stop(gone ...*machine) {
	f.unlist(gone...)
	f.Stop(0, gone...)
}

// stopEach stops machines one after the other, and returns them.
func (f *fleet) stopEach(machines []*machine) []*machine {
	for _, m := range machines {
		f.stop(m)
	}
	return machines
}

// vanish ends machines at once. Their addresses do not even refuse connections.
func (f *fleet) vanish(gone ...*machine) {
	f.unlist(gone...)
	for _, m := range gone {
		host := m.Host()
		f.unplugged[m.Place] = bubble.Network().Add(memnet.Fault{To: host, Drop: true}, memnet.Fault{From: host, Drop: true})
	}
	f.Kill(gone...)
}

// useVirtualAddress gives new machines one seed, which passes the connections of each host to the running machines in turn.
func (f *fleet) useVirtualAddress() {
	f.seeds = []string{f.seedAt(f.newPlace())}
	listener, err := netstack.Listen("tcp", f.seeds[0])
	f.Must(err)
	var wg sync.WaitGroup
	pass := func(to, from net.Conn) {
		_ = from.SetDeadline(time.Now().Add(5 * time.Second))
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	wg.Go(func() {
		turns := map[netip.Addr]int{}
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			from := netip.MustParseAddrPort(in.RemoteAddr().String()).Addr()
			turn := turns[from]
			turns[from]++
			wg.Go(func() {
				defer func() { _ = in.Close() }()
				all := f.machines()
				if len(all) == 0 {
					return
				}
				if out, err := netstack.Dial(f.t.Context(), "tcp", all[turn%len(all)].GossipAddr); err == nil {
					wg.Go(func() { pass(out, in) })
					pass(in, out)
				}
			})
		}
	})
	f.t.Cleanup(func() {
		_ = listener.Close()
		wg.Wait()
	})
}

// awaitReady waits until some machines are ready. The limit applies to each of them in turn.
func (c *cloud) awaitReady(limit time.Duration, machines ...*machine) {
	c.t.Helper()
	for _, m := range machines {
		c.Within(limit, m.NodeID+" to be ready", m.Node.Ready)
	}
}

// run runs a command against the machine that has run longest.
func (f *fleet) run(args ...string) string {
	f.t.Helper()
	return f.Run(f.running[0], args...)
}

func (f *fleet) settle() {
	f.t.Helper()
	f.awaitReady(time.Minute, f.running...)
	f.Settle(f.running[0], len(f.running), 3*time.Minute)
}

func (f *fleet) members() *weirv1.ListMembersResponse { return f.membersAt(f.running[0]) }

func (f *fleet) membersAt(m *machine) *weirv1.ListMembersResponse {
	list, err := weirv1.NewAdminClient(m.Conn).ListMembers(f.t.Context(), &weirv1.ListMembersRequest{})
	f.Must(err)
	return list
}

// voters returns the running machines that vote, the leader first, and the others.
func (f *fleet) voters() (voters, others []*machine) {
	list := f.members()
	for _, m := range f.running {
		votes := slices.ContainsFunc(list.GetMembers(), func(member *weirv1.Member) bool {
			return member.GetNodeId() == m.NodeID && member.GetRaftSuffrage() == "voter"
		})
		switch {
		case m.NodeID == list.GetLeader():
			voters = slices.Insert(voters, 0, m)
		case votes:
			voters = append(voters, m)
		default:
			others = append(others, m)
		}
	}
	return voters, others
}

// problems returns what the doctor finds, as one string.
func (f *fleet) problems() string {
	found, err := weirv1.NewDoctorClient(f.running[0].Conn).Diagnose(f.t.Context(), &weirv1.DiagnoseRequest{})
	f.Must(err)
	return fmt.Sprint(found.GetProblems(), found.GetNotes())
}
