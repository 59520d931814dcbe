package gossip

import (
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/test/bubble"
)

// A cluster dials a fresh node that has one seed.
func TestWhichCallerIsInvited(t *testing.T) {
	const own, seed = "127.0.1.1:7946", "127.0.1.2:7946"
	for _, tt := range []struct {
		name, missing        string
		seedAnswers, invited bool
	}{
		{"it misses nobody", "", false, false},
		{"it misses only this node", digest(own), false, false},
		{"it misses the seed", digest(seed), false, true},
		{"a fresh node has that address now", digest(seed), true, false},
		{"both have lost their disks", digest(own) + digest(seed), true, true},
	} {
		bubble.Subtest(t, tt.name, func(t *testing.T) {
			fresh, other, caller := gossipOf(t, "a", 1, seed), gossipOf(t, "b", 1, own), gossipOf(t, "x", 1, own)
			fresh.Bind, other.Bind = own, seed
			caller.Self.Fresh, caller.Self.ClusterID, caller.Self.Missing = false, "X", tt.missing
			if tt.seedAnswers {
				startGossip(t, other)
			}
			g := startGossip(t, fresh)
			startGossip(t, caller)
			time.Sleep(20 * time.Second)
			_, sees := g.Find("x")
			if _, uninvited := g.Clusters(); sees != tt.invited || (len(uninvited) == 0) != tt.invited {
				t.Errorf("sees the caller: %t, and refuses %v; want it invited: %t", sees, uninvited, tt.invited)
			}
		})
	}
}

func TestSeedsAreAskedAgainWhenANodeGetsACluster(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		g := startGossip(t, gossipOf(t, "a", 1, "127.0.1.2:7946"))
		other := startGossip(t, gossipOf(t, "b", 1, g.Addr()))
		g.sees(t, "a#1 b#1")
		other.Update(func(self *nodeinfo.Info) { self.ClusterID, self.Fresh = "X", false })
		g.sees(t, "a#1")
		if g.Searched() {
			t.Error("the node may found a second cluster at once")
		}
		await(t, "the search to end", g.Searched)
	})
}
