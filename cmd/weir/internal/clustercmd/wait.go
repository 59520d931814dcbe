package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/api/body"
	"github.com/weir-io/weir/cmd/weir/internal/console"
	"github.com/weir-io/weir/cmd/weir/internal/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

type waitCmd struct {
	nodes.Flags
	Members uint `placeholder:"N" help:"Also wait until at least so many members are up."`
}

// Help is shown by --help.
func (waitCmd) Help() string {
	return `Returns when the cluster has a leader, no partition moves, and every one has a complete replica. A cluster with one live member needs no replicas. Meanwhile it says on standard error what it waits for. It also waits for a node that does not answer yet.

After --timeout it exits 3, or 1 if no node answers. After a restart, ask the restarted node or give --members: others do not know that it is coming.

Example:

  weir cluster wait --members 3 --timeout 5m`
}

const (
	waitCall = 5 * time.Second // bounds one call to a node
	// waitCalm is how long nothing must be pending. Members tell of their copies four times a second, and only
	// of those that have begun.
	waitCalm = time.Second
	waitLag  = 2 * time.Second // replicas that are so far behind are not in sync
	waitSay  = 2 * time.Second // between two lines about what is pending
)

// Run waits until the cluster is settled.
func (c *waitCmd) Run(ctx context.Context, s *console.Streams) error {
	if c.Timeout <= 0 {
		return console.Usage("--timeout: %v is not positive: give a duration like 2m", c.Timeout)
	}
	if err := c.Load(); err != nil {
		return err
	}
	end := time.Now().Add(c.Timeout)
	var calm, saidAt time.Time // since when nothing is pending, and when the last line was printed
	var said string
	var epoch uint64
	for {
		began := time.Now()
		table, what, err := c.look(ctx)
		if what != "" || table.GetEpoch() != epoch {
			calm, epoch = time.Time{}, table.GetEpoch()
		}
		if what == "" && calm.IsZero() {
			calm = began
		}
		switch late := time.Now().After(end); {
		case ctx.Err() != nil:
			return fmt.Errorf("stopped while waiting: %w", ctx.Err())
		case what == "" && (late || began.Sub(calm) >= waitCalm):
			return settled(s, table)
		case late && err != nil, nodes.Refused(err):
			return err
		case late:
			return &console.Exit{Code: console.ExitDenied, Err: fmt.Errorf("not settled after %v: %s", c.Timeout, what)}
		case what != "" && what != said && !s.JSON && time.Since(saidAt) >= waitSay:
			s.Note("waiting: %s", what)
			said, saidAt = what, time.Now()
		}
		select {
		case <-time.After(min(drainPoll, time.Until(end))):
		case <-ctx.Done():
		}
	}
}

// look returns a node's table and what is pending, which is the error if no node answers.
func (c *waitCmd) look(ctx context.Context) (*weirv1.GetTableResponse, string, error) {
	flags := &nodes.Flags{Addr: c.Addr, Timeout: min(max(c.Timeout, time.Second), waitCall), Security: c.Security}
	members, err := nodes.Call(ctx, flags, nodes.Service.ListMembers, &weirv1.ListMembersRequest{})
	if err != nil {
		return nil, err.Error(), err
	}
	table, err := nodes.Call(ctx, flags, nodes.Service.GetTable, &weirv1.GetTableRequest{})
	if err != nil {
		return nil, err.Error(), err
	}
	return table, strings.Join(pending(members, table, int(c.Members)), "; "), nil
}

func settled(s *console.Streams, table *weirv1.GetTableResponse) error {
	up := countUp(table)
	if s.JSON {
		return s.PrintJSON(map[string]any{"epoch": table.GetEpoch(), "members_up": up})
	}
	replicas := "every one has its replica"
	if up < 2 {
		replicas = "none can have a replica"
	}
	s.Printf("settled with %s up: no partition moves, and %s\n", console.Counted(up, "member"), replicas)
	return nil
}

func countUp(table *weirv1.GetTableResponse) (up int) {
	for _, m := range table.GetMembers() {
		if m.GetState() == weirv1.Member_STATE_UP {
			up++
		}
	}
	return up
}

// pending returns what keeps a cluster from being settled with at least so many members up.
func pending(list *weirv1.ListMembersResponse, table *weirv1.GetTableResponse, least int) (what []string) {
	switch {
	case list.GetLeader() == "":
		return []string{noLeader(list)}
	case len(table.GetRows()) != ring.Partitions:
		return []string{"the cluster has no table yet"}
	}
	for _, m := range slices.Concat(list.GetMembers(), list.GetOthers()) {
		switch {
		case m.GetAbsence() == body.Joining:
			what = append(what, m.GetNodeId()+" is joining")
		case m.Filling == nil && (m.GetState() == weirv1.Member_STATE_UP || m.GetOwned()+m.GetReplicated() > 0):
			what = append(what, m.GetNodeId()+" is unreachable")
		case m.GetState() == weirv1.Member_STATE_SILENT && m.Filling != nil:
			what = append(what, m.GetNodeId()+" is coming back")
		case m.GetFilling() > 0:
			what = append(what, fmt.Sprintf("%s is getting %s", m.GetNodeId(), console.Counted(int(m.GetFilling()), "partition")))
		case m.GetReplicaLagSeconds() >= waitLag.Seconds():
			what = append(what, fmt.Sprintf("the replicas of %s are %gs behind", m.GetNodeId(), m.GetReplicaLagSeconds()))
		}
	}
	up := countUp(table)
	if least = max(least, 1); up < least {
		return append(what, fmt.Sprintf("%d of %d members are up", up, least))
	}
	members := make([]ring.Member, len(table.GetMembers()))
	for i, m := range table.GetMembers() {
		members[i] = ring.Member{ID: m.GetNodeId(), Zone: m.GetZone(), State: ring.MemberState(m.GetState())}
	}
	// The table shows only the moves that have begun, so it is compared with where partitions belong.
	want, moving, bare := ring.Place(members), 0, 0
	for p, row := range table.GetRows() {
		switch to := want.Rows[p]; {
		case row.GetReplica() < 0 && to.Replica != ring.None:
			bare++
		case row.GetTarget() >= 0 || row.GetOwner() != int32(to.Owner) || row.GetReplica() != int32(to.Replica):
			moving++
		}
	}
	if moving > 0 {
		what = append(what, console.Counted(moving, "partition")+" to move")
	}
	if bare > 0 {
		what = append(what, console.Counted(bare, "partition")+" without a replica")
	}
	return what
}
