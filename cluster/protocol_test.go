package cluster

import (
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/ring"
)

// A node tells the protocols of those that respond. Once the cluster requires one, it cuts off the nodes that lack it.
func TestRequiredProtocolCutsOffOlderNodes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := clock.NewSystem()
		var required atomic.Uint32
		speaking := func(id string, newest uint32) *member {
			self := &peer.Identity{
				Process: event.Process{ID: id, Boot: 1}, ClusterID: func() string { return "c1" },
				Protocols: peer.Protocols{Oldest: 4, Newest: newest},
			}
			if id == "n1" {
				self.Required = required.Load
			}
			return startMemberAs(t, self, c, 8<<20)
		}
		n1, n2, older, gone := speaking("n1", 5), speaking("n2", 5), speaking("n3", 4), speaking("n4", 5)
		table := tableOf(1, []*member{n1, n2, older, gone}, func(int) int { return 0 })
		n1.TableApplied(table)
		older.TableApplied(table)
		want := func(when string, metric float64, spoken map[string]uint32) {
			time.Sleep(2 * time.Second)
			if got := n1.Protocols(); !maps.Equal(got, spoken) || n1.metric(t, "weir_peer_protocol", "") != metric {
				t.Errorf("%s: the peers speak %v, want %v and the metric %v", when, got, spoken, metric)
			}
		}
		want("at first", 4, map[string]uint32{"n2": 5, "n3": 4, "n4": 5})
		gone.kill()
		want("after a crash", 4, map[string]uint32{"n2": 5, "n3": 4})
		required.Store(5)
		want("after the upgrade", 5, map[string]uint32{"n2": 5})
		if _, answers := older.Answers("n1"); answers || older.peer("n1").Mismatch() == nil {
			t.Errorf("n3 still reaches n1, or does not know why not")
		}
	})
}

// A leaderlessLog is the log of a node that reaches no quorum of its three voters.
type leaderlessLog struct{ quietLog }

func (leaderlessLog) Leading() bool          { return false }
func (leaderlessLog) Leader() (id, _ string) { return "", "" }
func (leaderlessLog) Servers() ([]ring.Server, error) {
	return []ring.Server{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}, {ID: "n3", Voter: true}}, nil
}

// A node that starts among nodes with which it has no protocol in common says so, and gives no verdicts. One that
// starts while its peers are down decides on its share.
func TestStartAmongIncompatibleNodes(t *testing.T) {
	older := peer.Protocols{Oldest: 1, Newest: format.OldestProtocol - 1}
	newer := peer.Protocols{Oldest: format.NewestProtocol + 1, Newest: format.NewestProtocol + 2}
	const waysOut = "upgrade all nodes to " + format.OldestRelease + " first, or stop all nodes"
	for _, tt := range []struct {
		name   string
		n2, n3 peer.Protocols // zero = the node is down
		want   []string       // in the error of Ready
		serves bool
	}{
		{"older", older, older, []string{"n2, n3 run a release older than " + format.OldestRelease, waysOut}, false},
		{"older and down", older, peer.Protocols{}, []string{"n2 runs a release older than", waysOut}, false},
		{"newer", newer, newer, []string{"n2, n3 run a newer release", "one release at a time, or stop all nodes"}, false},
		{"down", peer.Protocols{}, peer.Protocols{}, []string{"voters n2 and n3 are unreachable", "weir cluster recover"}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				members := startWithoutLeader(t, peer.Protocols{}, tt.n2, tt.n3)
				n1 := members[0]
				for _, m := range members[1:] {
					if m.cfg.Identity.Protocols == (peer.Protocols{}) {
						m.kill()
					}
				}
				table := tableOf(1, members, func(p int) int { return p % 3 })
				table.Members[0].Boot = 7 // the table names an earlier process of n1
				n1.TableApplied(table)
				check := func(when string) {
					time.Sleep(2 * leaderless)
					if err := n1.CanAnswer(); (err == nil) != tt.serves {
						t.Errorf("%s: CanAnswer() = %v, want verdicts: %t", when, err, tt.serves)
					}
					for _, got := range []string{fmt.Sprint(n1.Ready()), n1.QuorumWarning()} {
						for _, want := range tt.want {
							if !strings.Contains(got, want) {
								t.Errorf("%s: got %q, want %q in it", when, got, want)
							}
						}
						if !tt.serves && strings.Contains(got, "recover") {
							t.Errorf("%s: %q suggests a recovery", when, got)
						}
					}
				}
				check("after the start")
				members[1].kill()
				members[2].kill()
				check("after the others have stopped")
			})
		})
	}
}

// A member that has lost its quorum goes on deciding, and names the missing voters, although an old node tries to join.
func TestIncompatibleNonVoterDoesNotHideALostQuorum(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var same peer.Protocols
		members := startWithoutLeader(t, same, same, same, peer.Protocols{Oldest: 1, Newest: format.OldestProtocol - 1})
		members[1].kill()
		members[2].kill()
		n1 := members[0]
		n1.TableApplied(tableOf(1, members, func(p int) int { return p % 3 }))
		time.Sleep(2 * leaderless)
		if err := n1.CanAnswer(); err != nil {
			t.Errorf("CanAnswer() = %v, want verdicts", err)
		}
		if got, want := n1.QuorumWarning(), "voters n2 and n3 are unreachable"; !strings.Contains(got, want) {
			t.Errorf("QuorumWarning() = %q, want %q in it", got, want)
		}
	})
}

// startWithoutLeader starts the nodes n1, n2 and so on, each with its protocols.
func startWithoutLeader(t *testing.T, protocols ...peer.Protocols) (members []*member) {
	c := clock.NewSystem()
	for i, spoken := range protocols {
		self := &peer.Identity{
			Process: event.Process{ID: fmt.Sprint("n", i+1), Boot: 1}, ClusterID: func() string { return "c1" }, Protocols: spoken,
		}
		members = append(members, startMemberAs(t, self, c, 8<<20, func(cfg *Config) {
			log := leaderlessLog{cfg.Log.(quietLog)}
			cfg.Log, cfg.Quorum, cfg.Proposer = log, log, log
		}))
	}
	return members
}
