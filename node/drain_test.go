package node_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// drain has a node drain another, or end its drain.
func drain(t *testing.T, via *nodetest.Node, id string, undo bool) error {
	ctx, cancel := context.WithTimeout(t.Context(), poll.Patience)
	defer cancel()
	_, err := via.Admin.DrainMember(ctx, &weirv1.DrainMemberRequest{NodeId: id, Undo: undo})
	return err
}

func remove(t *testing.T, via *nodetest.Node, id string) error {
	ctx, cancel := context.WithTimeout(t.Context(), poll.Patience)
	defer cancel()
	_, err := via.Admin.RemoveMember(ctx, &weirv1.RemoveMemberRequest{NodeId: id})
	return err
}

// refuses fails the test unless an error has a code and tells the operator something.
func refuses(t *testing.T, what string, err error, code codes.Code, says string) {
	t.Helper()
	if status.Code(err) != code || !strings.Contains(err.Error(), says) {
		t.Errorf("%s: %v, want %v and %q", what, err, code, says)
	}
}

// partitionsOn returns how many partitions a node owns and shadows, as another one sees it.
func partitionsOn(t *testing.T, via *nodetest.Node, id string) (owned, shadowed uint32) {
	t.Helper()
	r, err := via.Admin.ListMembers(t.Context(), &weirv1.ListMembersRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range r.GetMembers() {
		if m.GetNodeId() == id {
			return m.GetOwned(), m.GetReplicated()
		}
	}
	return 0, 0
}

// An operator drains every node of three in turn, the leader too, takes one drain back, and
// removes a node that died. Counts stay, and what cannot be done is said.
func TestDrainAndRemove(t *testing.T) { bubble.Run(t, testDrainAndRemove) }

func testDrainAndRemove(t *testing.T) {
	var log lines
	c := nodetest.Start(t, 3, func(cfg *node.Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(&log, t.Output()), nil))
	})
	c.Apply(c.Nodes[0], tenADay)
	keys := &counted{t: t, clients: 10, admitted: map[string]int{}}
	keys.ask(c.Running(), 2)
	refuses(t, "drain an unknown node", drain(t, c.Nodes[0], "n9", false), codes.NotFound, "weir cluster members")
	refuses(t, "end a drain that is none", drain(t, c.Nodes[0], "n2", true), codes.FailedPrecondition, "not being drained")
	refuses(t, "remove a node that answers", remove(t, c.Nodes[0], "n2"), codes.FailedPrecondition, "drain it")
	for i, n := range c.Nodes[:3] {
		id, via := n.Config.NodeID, c.Nodes[(i+1)%3]
		for range 2 { // again is no error
			if err := drain(t, via, id, false); err != nil {
				t.Fatalf("drain %s: %v", id, err)
			}
		}
		poll.Eventually(t, id+" is drained", func() error {
			if owned, shadowed := partitionsOn(t, via, id); owned+shadowed > 0 {
				return fmt.Errorf("it owns %d partitions and shadows %d", owned, shadowed)
			}
			return nil
		})
		keys.ask(c.Running(), 1)
		if err := drain(t, via, id, true); err != nil {
			t.Fatalf("end the drain of %s: %v", id, err)
		}
		settled(t, c)
	}
	keys.ask(c.Running(), 1)
	keys.expect("after three drains", 6)
	poll.Eventually(t, "every copy is complete, as each node says", func() error {
		table, err := c.Nodes[0].Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
		for _, m := range table.GetMembers() {
			if m.Filling == nil || m.GetFilling() != 0 || m.ReplicaLagSeconds == nil || m.GetReplicaLagSeconds() > 0 {
				return fmt.Errorf("%v", m)
			}
		}
		return err
	})

	replicated(t, c)
	c.Kill(c.Nodes[2])
	poll.Eventually(t, "the dead node is removed", func() error { return remove(t, c.Nodes[0], "n3") })
	if !strings.Contains(log.String(), "removed node is not searched for") {
		t.Error("gossip was not told of the removal")
	}
	settled(t, c)
	r, err := c.Nodes[0].Admin.ListMembers(t.Context(), &weirv1.ListMembersRequest{})
	if err != nil || len(r.GetMembers()) != 2 {
		t.Errorf("%d members, %v, want 2", len(r.GetMembers()), err)
	}
	keys.ask(c.Running(), 5)
	keys.expect("at the end", 10)

	c.Kill(c.Nodes[1])
	done := bubble.Within(t, 2*time.Second)
	err = drain(t, c.Nodes[0], "n1", false)
	done("the refusal")
	refuses(t, "drain without a quorum", err, codes.Unavailable, "n2")
}

// The only node that can take partitions dies during a drain. The drained node gets all of them back.
func TestTargetOfADrainDies(t *testing.T) { bubble.Run(t, testTargetOfADrainDies) }

func testTargetOfADrainDies(t *testing.T) {
	c := nodetest.Start(t, 2)
	n1 := c.Nodes[0] // the voter
	c.Apply(n1, tenADay)
	settled(t, c)
	keys := &counted{t: t, clients: 10, admitted: map[string]int{}}
	keys.ask(c.Running(), 3)
	replicated(t, c)
	before, _ := partitionsOn(t, n1, "n1")
	if err := drain(t, n1, "n1", false); err != nil {
		t.Fatal(err)
	}
	poll.Eventually(t, "the first hand-over", poll.True(func() bool {
		owned, _ := partitionsOn(t, n1, "n1")
		return owned < before
	}))
	c.Kill(c.Nodes[1])
	if owned, _ := partitionsOn(t, n1, "n1"); owned <= event.MaxHandOver {
		t.Fatal("the drain had ended before its target died")
	}
	settled(t, c)
	keys.ask(c.Running(), 9)
	keys.expect("at the end", 10)
}
