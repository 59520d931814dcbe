package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/test/chaos/proc"
	"github.com/weir-io/weir/internal/test/chaos/report"
	"github.com/weir-io/weir/internal/test/chaos/rig"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Step is one thing that is done to the cluster, after a wait.
type Step struct {
	Wait  time.Duration
	Short time.Duration // replaces Wait in a short run; 0 = it does not
	Do    Action
	To    Role
	And   Role          // the other end of the links that are cut
	By    time.Duration // how wrong a clock is, how long an overload lasts, or the period in which a starved process runs once
}

// An Action is what a step does.
type Action string

// The actions on nodes. If a role has several nodes, they are done to one after the other.
const (
	Kill     Action = "kill"
	Begin    Action = "start" // with the data that the node has
	Pause    Action = "pause"
	Starve   Action = "starve"
	Continue Action = "continue"
	Restart  Action = "restart"              // by SIGTERM; waits until the node is ready again
	Leave    Action = "stop"                 // by SIGTERM
	Abort    Action = "send two SIGTERMs to" // the second one ends the drain of the first
	Drain    Action = "drain"
	Unplug   Action = "unplug"
	NoRaft   Action = "break raft's connections of"
	SetClock Action = "set the clock of"
	Drift    Action = "slowly shift the clock of"
	Empty    Action = "empty raft.db of"
	Damage   Action = "damage raft.db of"
	Refused  Action = "wait for the failed start of"
	Vacate   Action = "wait for all partitions to leave"
)

// The actions on the network and on the whole cluster.
const (
	CutTo    Action = "cut the links from" // one direction
	CutOff   Action = "cut off"            // from all other nodes
	Lossy    Action = "lose packets"
	Mend     Action = "mend the network"
	Settle   Action = "wait until no partition moves"
	Halt     Action = "stop all nodes at once" // by SIGTERM
	Ready    Action = "wait until all nodes are ready"
	Count    Action = "count the quotas"
	Write    Action = "change a policy"
	NoWrite  Action = "try to change a policy" // which must fail
	Overload Action = "overload"               // with checks of another domain
)

// repairs reports whether an action ends a fault.
func (a Action) repairs() bool { return a == Mend || a == Begin || a == Continue }

const (
	vacateTime = 40 * time.Second
	lossShare  = 0.3
	driftSteps = 20
	driftEvery = 250 * time.Millisecond
)

// do does one step.
func (r *run) do(ctx context.Context, step Step) error {
	ctx, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	nodes, err := r.playing(ctx, step.To)
	if err != nil {
		return err
	}
	text := string(step.Do) + names(nodes, step.To)
	if step.And != NoRole {
		text += " to" + names(r.roles[step.And], step.And)
	}
	if step.Do == SetClock || step.Do == Drift {
		text += fmt.Sprintf(" to %+g s", step.By.Seconds())
	}
	r.mark(step.Do, text)
	switch step.Do {
	case CutTo:
		return r.cluster.Driver.Cut(ctx, links(nodes, r.roles[step.And]))
	case CutOff:
		others := slices.DeleteFunc(r.cluster.Running(), func(n *rig.Node) bool { return slices.Contains(nodes, n) })
		return r.cluster.Driver.Cut(ctx, append(links(nodes, others), links(others, nodes)...))
	case Lossy:
		r.cluster.Driver.(*proc.Driver).Network.Lose(lossShare)
		return nil
	case Mend:
		return r.cluster.Driver.Mend(ctx)
	case Settle:
		defer r.took(Settled, time.Now())
		return r.cluster.WaitSettled(ctx)
	case Overload:
		return r.overload(ctx, nodes, step.By)
	case Halt:
		return r.cluster.Stop(ctx)
	case Ready:
		return r.cluster.WaitReady(ctx)
	case Count:
		return r.countQuotas(ctx)
	case Write:
		defer r.took(Written, time.Now())
		return rig.Until(ctx, "a change of policies to be accepted", func() error { return r.write(ctx) })
	case NoWrite:
		defer r.took(WriteFailed, time.Now())
		refusal := status.Convert(r.write(ctx))
		if refusal.Code() != codes.Unavailable {
			return fmt.Errorf("got %v, want UNAVAILABLE", refusal)
		}
		r.findings = append(r.findings, "a change of policies was refused: "+refusal.Message())
	}
	for _, n := range nodes {
		if err := r.doTo(ctx, step, n); err != nil {
			return err
		}
	}
	return nil
}

// doTo does a step to one node.
func (r *run) doTo(ctx context.Context, step Step, n *rig.Node) error {
	switch step.Do {
	case Kill:
		return n.Kill()
	case Begin:
		return n.Start()
	case Pause:
		return n.Pause()
	case Starve:
		return n.Starve(step.By)
	case Continue:
		return n.Continue()
	case Leave:
		return n.Stop(ctx)
	case Restart:
		if err := errors.Join(n.Stop(ctx), n.Start()); err != nil {
			return err
		}
		return n.WaitReady(ctx)
	case Abort:
		return n.Abort(ctx)
	case Drain:
		_, err := n.Admin.DrainMember(ctx, &weirv1.DrainMemberRequest{NodeId: n.ID})
		return err
	case Unplug:
		return r.cluster.Driver.Unplug(ctx, n.Spec)
	case NoRaft:
		r.cluster.Driver.(*proc.Driver).Network.Refuse(n.ID, []byte("weir-raft/"))
		return nil
	case SetClock:
		return n.SetClock(step.By)
	case Drift:
		var err error
		for i := time.Duration(1); i <= driftSteps && err == nil; i++ {
			err = errors.Join(n.SetClock(step.By*i/driftSteps), await.Sleep(ctx, driftEvery))
		}
		return err
	case Empty:
		return os.Truncate(n.RaftLog(), 0)
	case Damage:
		return os.WriteFile(n.RaftLog(), slices.Repeat([]byte("nonsense"), 4096), 0o600)
	case Refused:
		if err := n.Wait(ctx); !errors.As(err, new(*exec.ExitError)) {
			return errors.Join(fmt.Errorf("%s did not end with an error", n.ID), err)
		}
		return nil
	case Vacate:
		defer r.took(Vacated, time.Now())
		return r.vacate(ctx, n)
	}
	return fmt.Errorf("unknown action %q", step.Do)
}

// took notes how long a step took. Of several steps of one kind the longest counts.
func (r *run) took(f report.Figure, began time.Time) { r.values.raise(f, time.Since(began).Seconds()) }

// vacate waits until a node owns nothing.
func (r *run) vacate(ctx context.Context, n *rig.Node) error {
	ctx, cancel := context.WithTimeout(ctx, vacateTime)
	defer cancel()
	return rig.Until(ctx, n.ID+" to own nothing", func() error {
		list, err := r.roles[Leader][0].Admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
		for _, m := range list.GetMembers() {
			if m.GetNodeId() == n.ID && m.GetOwned() > 0 {
				return fmt.Errorf("it owns %d partitions", m.GetOwned())
			}
		}
		return err
	})
}

// write changes a policy that no client meets.
func (r *run) write(ctx context.Context) error {
	return r.apply(ctx, otherPolicy(len(r.marks)))
}

func (r *run) apply(ctx context.Context, document string) error {
	_, err := r.cluster.Running()[0].Admin.ApplyPolicies(ctx, &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: document}}})
	return err
}

func links(from, to []*rig.Node) (all []rig.Link) {
	for _, a := range from {
		for _, b := range to {
			all = append(all, rig.Link{From: a.Spec, To: b.Spec})
		}
	}
	return all
}

// names returns " n1, n4 (minority)", or nothing if there are no nodes.
func names(nodes []*rig.Node, role Role) string {
	if len(nodes) == 0 {
		return ""
	}
	var ids []string
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	return fmt.Sprintf(" %s (%s)", strings.Join(ids, ", "), role)
}
