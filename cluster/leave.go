package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

const (
	leaveTry    = 2 * time.Second       // for one leader to answer
	leaveRetry  = 20 * time.Millisecond // between two tries
	leaderless  = 5 * time.Second       // without a leader for so long there is no quorum
	hearTime    = 2 * time.Second       // for peers to hear of the table
	handOnTime  = 2 * time.Second       // for raft's lead to go to another
	hearAgainIn = 20 * time.Millisecond

	leaveTrips = 8 // round trips on top of leaveTry and handOnTime: both may take new connections and commits

	lookForTakers = 500 * time.Millisecond // while rows leave this node

	// goneTime is how long all other members must be silent before this node treats them as gone. If
	// it is too short, a pause of a busy machine makes a node stop with its rows, and its latest
	// counts are lost. It also delays the last node of a cluster that is stopped as a whole.
	goneTime = 2 * time.Second
)

// Leave drains the node: it transfers raft's leadership, and moves its rows and their counts to other
// members. The leader moves its vote to a successor as soon as the drain begins. If there is none, the
// node asks again after the drain, and the number of voters may shrink. Late checks are answered with a redirect. Leave
// returns when every reachable peer routes by the new table, or ctx ends. If no other member is up,
// the node keeps its rows and Leave returns nil.
func (n *Node) Leave(ctx context.Context) error {
	if n.view.Load().Self == ring.None || n.alone(ctx) {
		return nil
	}
	handOn, cancel := context.WithTimeout(ctx, handOnTime+leaveTrips*n.RoundTrip())
	if err := n.cfg.Proposer.TransferLead(handOn); err != nil {
		n.log.Warn("leadership transfer failed before the drain", "err", err, condition.Event)
	}
	cancel()
	err := n.askLeaders(ctx, &weirv1.LeaveRequest{Node: n.nodeBoot()})
	if err == nil && n.isOnlyVoter() { // the leader leaves that vote in place, since a drained node may keep running
		n.passVote(ctx)
	}
	if err == nil {
		err = n.awaitDrained(ctx)
	}
	if errors.Is(err, errNoOtherMember) {
		n.log.Warn("no other node is up to take the partitions: the table still names this node", "err", err, condition.Event)
		return nil
	}
	if err != nil {
		return err
	}
	n.passVote(ctx)
	n.awaitPeers(ctx, n.Table().Epoch)
	return ctx.Err()
}

// passVote asks the leader to change the voters so that this node can stop.
func (n *Node) passVote(ctx context.Context) {
	err := n.askLeaders(ctx, &weirv1.LeaveRequest{Node: n.nodeBoot(), Resign: true})
	if err != nil && !errors.Is(err, errNoOtherMember) {
		n.log.Warn("if this node is a voter, it stops without a successor", "err", err, condition.Event)
	}
}

// isOnlyVoter reports whether this node votes and no other does.
func (n *Node) isOnlyVoter() bool {
	servers, err := n.cfg.Quorum.Servers()
	otherVotes := slices.ContainsFunc(servers, func(s ring.Server) bool { return s.Voter && s.ID != n.cfg.Self.ID })
	return err == nil && !otherVotes
}

// awaitDrained waits until no row names this node any more. It returns errNoOtherMember if all
// others go too.
func (n *Node) awaitDrained(ctx context.Context) error {
	again := time.NewTicker(lookForTakers)
	defer again.Stop()
	for {
		news := n.tables.Next()
		left := rowsOf(n.view.Load())
		if left == 0 {
			return nil
		}
		// Rows may have left while this node waited for a taker to answer.
		if n.deserted(ctx, func(m ring.Member) bool { return m.State == ring.Up }) && rowsOf(n.view.Load()) > 0 {
			return fmt.Errorf("%w to take %d rows", errNoOtherMember, left)
		}
		select {
		case <-news:
		case <-again.C:
		case <-ctx.Done():
			return fmt.Errorf("%d rows are still assigned to this node: %w", left, ctx.Err())
		}
	}
}

// rowsOf returns how many rows name this process, in whichever place.
func rowsOf(v *view) (rows int) {
	if v.Self == ring.None {
		return 0
	}
	for _, r := range v.Table.Rows {
		if r.Owner == v.Self || r.Replica == v.Self || r.Target == v.Self {
			rows++
		}
	}
	return rows
}

// alone reports whether no other member is there.
func (n *Node) alone(ctx context.Context) bool {
	return n.deserted(ctx, func(ring.Member) bool { return true })
}

// deserted reports whether no other member for which some returns true answers pings.
func (n *Node) deserted(ctx context.Context, some func(ring.Member) bool) bool {
	return silent(ctx, func() (answers, mayAnswer bool) {
		v := n.view.Load()
		for i, m := range v.Table.Members {
			if v.peers[i] != nil && some(m) {
				answers = answers || v.peers[i].State().Answers
				mayAnswer = mayAnswer || m.State != ring.Silent
			}
		}
		return answers, mayAnswer
	})
}

// silent polls look and reports whether no peer answers within goneTime. It reports true at once if
// no peer answers or may answer, and false if ctx ends first.
func silent(ctx context.Context, look func() (answers, mayAnswer bool)) bool {
	gone := time.NewTimer(goneTime)
	defer gone.Stop()
	again := time.NewTicker(hearAgainIn)
	defer again.Stop()
	for {
		if answers, mayAnswer := look(); answers || !mayAnswer {
			return !answers
		}
		select {
		case <-again.C:
		case <-gone.C:
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// errNoOtherMember is returned if a node is to leave and no other member is up.
var errNoOtherMember = errors.New("no other member is up")

// askLeaders asks one leader after the other until one has done what a request says. It returns
// errNoOtherMember if all others are gone, as when a whole cluster is stopped at once.
func (n *Node) askLeaders(ctx context.Context, in *weirv1.LeaveRequest) error {
	led := time.Now() // when a leader was known last
	for {
		try, cancel := context.WithTimeout(ctx, leaveTry+leaveTrips*n.RoundTrip())
		_, err := n.leave(try, in)
		cancel()
		now := time.Now()
		if n.leader() != "" {
			led = now
		}
		switch {
		case err == nil:
			return nil
		case errors.Is(err, errLastUp) || status.Code(err) == codes.FailedPrecondition || n.alone(ctx):
			return fmt.Errorf("%w: %w", errNoOtherMember, err)
		case now.Sub(led) >= leaderless:
			return fmt.Errorf("no leader lets this node leave: %w", err)
		}
		if await.Sleep(ctx, leaveRetry) != nil {
			return fmt.Errorf("no leader lets this node leave: %w", errors.Join(ctx.Err(), err))
		}
	}
}

// awaitPeers waits until every peer in reach has applied a table of an epoch.
func (n *Node) awaitPeers(ctx context.Context, epoch ring.Epoch) {
	ctx, cancel := context.WithTimeout(ctx, hearTime)
	defer cancel()
	tick := time.NewTicker(hearAgainIn)
	defer tick.Stop()
	for {
		behind := false
		n.mu.Lock()
		for _, p := range n.peers {
			s := p.State()
			behind = behind || s.Answers && s.Epoch < epoch
		}
		n.mu.Unlock()
		if !behind {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
