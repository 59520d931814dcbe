package clustercmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/membership/settle"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type waitCmd struct {
	nodes.Flags
	Members uint `placeholder:"N" help:"Also wait until at least this many members are up."`
}

// Help is shown by --help.
func (waitCmd) Help() string {
	return `Returns when the cluster has a leader, no partition moves, and every one has a complete replica. A cluster with one live member needs no replicas. With three or more members up, it also waits until the voters would survive one more failure. Meanwhile it says on standard error what it waits for. It also waits for a node that does not respond yet.

After --timeout it exits 3, or 1 if no node responds. After a restart, ask the restarted node or give --members: others do not know that it is coming.

Example:

  weir cluster wait --members 3 --timeout 5m`
}

const (
	waitCall = 5 * time.Second // bounds one call to a node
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
		case what == "" && (late || began.Sub(calm) >= settle.Calm):
			return settled(s, table)
		case late && err != nil, nodes.Refused(err):
			return err
		case late:
			return &console.Exit{Code: console.ExitDenied, Err: fmt.Errorf("not settled after %v: %s", c.Timeout, what)}
		case what != "" && what != said && !s.JSON && time.Since(saidAt) >= waitSay:
			s.Note("waiting: %s", what)
			said, saidAt = what, time.Now()
		}
		_ = await.Sleep(ctx, min(drainPoll, time.Until(end)))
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
	pending := append(settle.Pending(members, table, int(c.Members)), settle.PendingVoters(members, table)...)
	return table, strings.Join(pending, "; "), nil
}

func settled(s *console.Streams, table *weirv1.GetTableResponse) error {
	up := settle.CountUp(table)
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
