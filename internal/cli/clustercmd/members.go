package clustercmd

import (
	"context"
	"fmt"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type drainCmd struct {
	nodes.Flags
	Node    string        `arg:"" help:"Id of the node, as weir cluster members shows it."`
	Undo    bool          `help:"End the drain: partitions move to the node again."`
	Wait    bool          `default:"true" negatable:"" help:"Wait until no partition is left on the node (default ${default})."`
	MaxWait time.Duration `default:"30s" placeholder:"TIME" help:"Fail if partitions are left after this time; the drain continues (default ${default})."`
}

// Help is shown by --help.
func (drainCmd) Help() string {
	return `Moves all partitions of a node to others, with their counts, while they are in use, and gives it no new ones until --undo or a restart. Then it can be stopped at once. A node that is told to stop drains itself. Ctrl-C stops waiting, but the drain continues.

Example:

  weir cluster drain n3 && ssh n3 systemctl stop weir`
}

// drainPoll is the time between two looks at what is left on a node.
const drainPoll = 200 * time.Millisecond

// Run drains a node and waits until it has nothing left.
func (c *drainCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.DrainMember, &weirv1.DrainMemberRequest{NodeId: c.Node, Undo: c.Undo})
	if err != nil {
		return err
	}
	left := uint32(0)
	switch {
	case !c.Undo && c.Wait:
		left, err = c.wait(ctx, s, r.GetEpoch())
	case s.JSON:
		left, _, err = c.left(ctx)
	}
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"node_id": c.Node, "undo": c.Undo, "epoch": r.GetEpoch(), "partitions_left": left})
	}
	switch {
	case c.Undo:
		s.Printf("%s gets partitions again\n", c.Node)
	case c.Wait:
		s.Printf("%s is drained: no partition is left on it\n", c.Node)
	default:
		s.Printf("%s is being drained: weir cluster members shows what is left on it\n", c.Node)
	}
	return nil
}

// left returns how many partitions the node owns or replicates, and the epoch of the table that says so.
func (c *drainCmd) left(ctx context.Context) (left uint32, epoch uint64, err error) {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.ListMembers, &weirv1.ListMembersRequest{})
	for _, m := range r.GetMembers() {
		if m.GetNodeId() == c.Node {
			left = m.GetOwned() + m.GetReplicated()
		}
	}
	return left, r.GetTableEpoch(), err
}

// wait returns once no partition is on the node. epoch is of the table that says that it leaves.
func (c *drainCmd) wait(ctx context.Context, s *console.Streams, epoch uint64) (left uint32, err error) {
	p := console.NewProgress(s)
	defer p.Done()
	again := time.NewTicker(drainPoll)
	defer again.Stop()
	late := time.After(c.MaxWait)
	for {
		var seen uint64
		if left, seen, err = c.left(ctx); err != nil {
			return 0, err
		}
		if left == 0 && seen >= epoch {
			return 0, nil
		}
		p.Say("%d partitions are still on %s", left, c.Node)
		select {
		case <-again.C:
		case <-late:
			return left, fmt.Errorf("%d partitions are still on %s after %v: the drain goes on, and weir cluster table shows the copies that it waits for", left, c.Node, c.MaxWait)
		case <-ctx.Done():
			return left, ctx.Err()
		}
	}
}

type removeCmd struct {
	nodes.Flags
	Node string `arg:"" help:"Id of the node, as weir cluster members shows it."`
}

// Help is shown by --help.
func (removeCmd) Help() string {
	return `Forgets a node that will never come back: it has no share of any limit and no vote any more. A node that still responds cannot be removed. If a removed node does come back, it joins as a new one.

Example:

  weir cluster remove n4`
}

// Run removes a node.
func (c *removeCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.RemoveMember, &weirv1.RemoveMemberRequest{NodeId: c.Node})
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"node_id": c.Node, "epoch": r.GetEpoch()})
	}
	s.Printf("%s is removed\n", c.Node)
	return nil
}
