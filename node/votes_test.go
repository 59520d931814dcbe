package node_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// votersOf returns the running nodes that vote, the leader first.
func votersOf(t *testing.T, c *nodetest.Cluster) (voters []*nodetest.Node) {
	t.Helper()
	list, err := c.Running()[0].Members(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Running() {
		votes := slices.ContainsFunc(list.GetMembers(), func(m *weirv1.Member) bool {
			return m.GetNodeId() == n.ID() && m.GetRaftSuffrage() == "voter"
		})
		switch {
		case n.ID() == list.GetLeader():
			voters = slices.Insert(voters, 0, n)
		case votes:
			voters = append(voters, n)
		}
	}
	return voters
}

// stopTogether begins to stop some nodes at the same time, and kills those that still run after a grace period.
func stopTogether(t *testing.T, c *nodetest.Cluster, grace time.Duration, nodes ...*nodetest.Node) {
	ctx, cancel := context.WithTimeout(t.Context(), grace)
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() { _ = n.Close(ctx) }) // it fails if the grace period ends
	}
	wg.Wait()
	for _, n := range nodes {
		c.Kill(n)
	}
}

// wantRecovery waits 30 s at most until a change works and every key has its hits, in responses that are not degraded.
// It leaves out the keys that are lost.
func wantRecovery(t *testing.T, c *nodetest.Cluster, hits int, lost ...int) {
	t.Helper()
	began, nodes := time.Now(), c.Running()
	poll.Within(t, 30*time.Second, "changes and exact checks", func() error {
		if err := auditedChange(t, nodes[0], 1); err != nil {
			return err
		}
		for key := range sharedKeys {
			if slices.Contains(lost, key) {
				continue
			}
			got, err := peekShared(t, nodes[key%len(nodes)].Limiter, key)
			if err != nil || got.GetDegraded() || int(got.GetRemaining()) != 100-hits {
				return errors.Join(err, fmt.Errorf("key %d: %v", key, got))
			}
		}
		return nil
	})
	t.Logf("the cluster works after %v", time.Since(began))
}

// partitionsOfKeys returns the partition of each shared key.
func partitionsOfKeys(t *testing.T, n *nodetest.Node) (partitions []uint32) {
	for key := range sharedKeys {
		got, err := n.Admin.InspectKey(t.Context(), &weirv1.InspectKeyRequest{Domain: "shop", Attributes: attributes("client", fmt.Sprint(key))})
		if err != nil {
			t.Fatal(err)
		}
		partitions = append(partitions, got.GetBuckets()[0].GetPartition())
	}
	return partitions
}

// lostKeys returns the shared keys whose owner and replica have both stopped.
func lostKeys(t *testing.T, c *nodetest.Cluster, partitions []uint32) (keys []int) {
	table, err := c.Running()[0].Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
	if err != nil {
		t.Fatal(err)
	}
	runs := func(place int32) bool {
		return place >= 0 && slices.ContainsFunc(c.Running(), func(n *nodetest.Node) bool {
			return n.ID() == table.GetMembers()[place].GetNodeId()
		})
	}
	for key, partition := range partitions {
		if row := table.GetRows()[partition]; !runs(row.GetOwner()) && !runs(row.GetReplica()) {
			keys = append(keys, key)
		}
	}
	return keys
}

func TestQuorumSurvivesInterruptedDrainsOfAllVoters(t *testing.T) {
	cases := []struct {
		name             string
		voters, old, new int
		byCommand        bool
	}{
		{"three by signal", 3, 3, 3, false},
		{"a single node beside a new one", 3, 1, 1, false},
		{"three by command", 3, 3, 3, true},
		{"three beside two new nodes", 3, 3, 2, false},
		{"the one configured voter by command", 1, 1, 2, true},
	}
	for _, tt := range cases[:slow.Size(2, len(cases))] {
		bubble.Subtest(t, tt.name, func(t *testing.T) {
			c := nodetest.Start(t, tt.old, func(cfg *node.Config) { cfg.Voters = tt.voters })
			for i := range tt.new {
				c.Join(fmt.Sprint("new", i+1))
			}
			c.Apply(c.Nodes[0], hundredADay)
			settled(t, c)
			chargeShared(t, c, 3)
			replicated(t, c)
			old, partitions := c.Nodes[:tt.old], partitionsOfKeys(t, c.Nodes[0])
			if tt.byCommand {
				for _, n := range old {
					if err := drain(t, c.Nodes[tt.old], n.ID(), false); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Second / 2)
				stopTogether(t, c, 0, old...)
			} else {
				stopTogether(t, c, time.Second/2, old...)
			}
			// The drains have not ended, so a few partitions may have no copy on a new node yet.
			lost := lostKeys(t, c, partitions)
			t.Log("lost keys:", lost)
			if len(lost) > sharedKeys/2 {
				t.Errorf("%d of %d keys have no copy on a new node", len(lost), sharedKeys)
			}
			wantRecovery(t, c, 3, lost...)
		})
	}
}

func TestVoteOfADrainedMemberStaysInItsZone(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testVoteOfADrainedMemberStaysInItsZone)
}

func testVoteOfADrainedMemberStaysInItsZone(t *testing.T) {
	zones := map[string]string{"n1": "a", "n2": "b", "n3": "c", "n4": "a", "n5": "b"}
	c := nodetest.Start(t, 3, func(cfg *node.Config) { cfg.Zone = zones[cfg.NodeID] })
	c.Join("n4")
	c.Join("n5")
	for _, step := range []struct {
		id    string
		undo  bool
		zones string // of the voters
	}{
		{"n2", false, "[a b c]"},
		{"n2", true, "[a b c]"},
		{"n3", false, "[a b b]"}, // zone c has no other member
		{"n3", true, "[a b c]"},
	} {
		if err := drain(t, c.Nodes[0], step.id, step.undo); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		voters := votersOf(t, c)
		var got []string
		for _, n := range voters {
			got = append(got, zones[n.ID()])
			if n.ID() == step.id && !step.undo {
				t.Errorf("%s is drained and still votes", step.id)
			}
		}
		slices.Sort(got)
		if fmt.Sprint(got) != step.zones {
			t.Fatalf("after %+v the voters are in the zones %v", step, got)
		}
	}
}

// A member may get a vote just before its own signal arrives. The next start must find a quorum all the same.
func TestClusterStartsAfterAllNodesStoppedTogether(t *testing.T) {
	slow.Only(t)
	for _, size := range []int{2, 5} {
		bubble.Subtest(t, fmt.Sprint(size), func(t *testing.T) {
			c := nodetest.Start(t, size)
			c.Apply(c.Nodes[0], hundredADay)
			settled(t, c)
			chargeShared(t, c, 3)
			replicated(t, c)
			all := c.Running()
			done := bubble.Within(t, 10*time.Second)
			stopTogether(t, c, time.Minute, all...)
			done("the stop")
			for _, n := range all {
				c.StartAgain(n)
			}
			wantRecovery(t, c, 3)
		})
	}
}
