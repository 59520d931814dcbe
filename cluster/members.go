package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/membership/quorum"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// These errors tell an operator why a member cannot be drained or removed.
var (
	errNoMember   = errors.New("no member has this id: weir cluster members lists them")
	errLastUp     = errors.New("no other member is up to take its partitions")
	errNotLeaving = errors.New("it is not being drained")
	errLost       = errors.New("it is silent, and its partitions have moved already: start it again, or forget it with weir cluster remove")
	errAnswers    = errors.New("it still counts as up: drain it and stop it first, or try again in a few seconds if it has just crashed")
)

// How long an operator's request looks for a leader. A follower takes up to 1.5 s to notice that its
// leader has gone, and 300 ms go to asking which voters answer: the request fails within 2 s.
const (
	findLeader      = 1500 * time.Millisecond
	findLeaderAgain = 50 * time.Millisecond
)

// followWait is how long an operator's request waits for its change to reach the node that was asked.
const followWait = 3 * time.Second

// Drain has the rows of a member move to others, with all that is counted in them, or with undo
// some move to it again. It returns the epoch of the table that says so; the moves follow. Its
// errors are gRPC's.
func (n *Node) Drain(ctx context.Context, id string, undo bool) (epoch ring.Epoch, err error) {
	return n.operate(ctx, &weirv1.LeaveRequest{Node: &weirv1.NodeBoot{NodeId: id}, Undo: undo})
}

// Remove forgets a member that does not answer, and returns the epoch of the table without it. Its
// errors are gRPC's.
func (n *Node) Remove(ctx context.Context, id string) (epoch ring.Epoch, err error) {
	return n.operate(ctx, &weirv1.LeaveRequest{Node: &weirv1.NodeBoot{NodeId: id}, Remove: true})
}

// operate sends an operator's request to the current leader, and retries while it is unavailable. It returns once
// this node shows the change too.
func (n *Node) operate(ctx context.Context, in *weirv1.LeaveRequest) (epoch ring.Epoch, err error) {
	// A call to a leader that is cut off hangs, so the search for a leader must be able to end it.
	led, end := context.WithCancel(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer end()
	watch.Go(func() {
		defer end()
		n.awaitNoLeader(led)
	})
	again := time.NewTicker(findLeaderAgain)
	defer again.Stop()
	for {
		if epoch, err = n.leave(led, in); err == nil {
			n.awaitOwnCopy(ctx, in, epoch)
			return epoch, nil
		}
		if led.Err() != nil && ctx.Err() == nil {
			return 0, status.Error(codes.Unavailable, n.cfg.Log.NoLeader(ctx).Error())
		}
		if err = statusOf(err); status.Code(err) != codes.Unavailable || ctx.Err() != nil {
			return 0, err
		}
		select {
		case <-again.C:
		case <-led.Done():
		}
	}
}

// awaitOwnCopy waits until this node's log has a change that the leader has made for a request. It gives up after
// followWait without an error, because the change is made and must not be repeated.
func (n *Node) awaitOwnCopy(ctx context.Context, in *weirv1.LeaveRequest, epoch ring.Epoch) {
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	isRemoved := func(s ring.Server) bool { return in.GetRemove() && s.ID == in.GetNode().GetNodeId() }
	for {
		// The removal of a node that has left the table changes only raft's servers.
		servers, _ := n.cfg.Quorum.Servers() // none if raft is down
		if n.Table().Epoch >= epoch && !slices.ContainsFunc(servers, isRemoved) {
			return
		}
		if await.Sleep(ctx, hearAgainIn) != nil {
			return
		}
	}
}

// awaitNoLeader returns when there has been no leader for findLeader, or ctx ends. A leader that is known
// during the first findLeader does not count, since it may have gone before.
func (n *Node) awaitNoLeader(ctx context.Context) {
	look := time.NewTicker(findLeaderAgain)
	defer look.Stop()
	began := quorum.SearchStart(ctx, time.Now())
	for led := began; ; {
		select {
		case <-look.C:
		case <-ctx.Done():
			return
		}
		switch now, known := time.Now(), n.leader() != ""; {
		case !known && now.Sub(led) >= findLeader:
			return
		case known && now.Sub(began) > findLeader:
			led = now
		}
	}
}

// leave has the leader mark a member as leaving or as one that stays, forget it, or pass its vote on. It returns
// the epoch of the table that says so.
func (n *Node) leave(ctx context.Context, in *weirv1.LeaveRequest) (epoch ring.Epoch, err error) {
	err = n.atLeader(ctx, func() (err error) {
		switch {
		case in.GetRemove():
			epoch, err = n.forget(ctx, in.GetNode().GetNodeId())
		case in.GetResign():
			err = n.resign(ctx, in.GetNode().GetNodeId())
		default:
			epoch, err = n.mark(ctx, in.GetNode().GetNodeId(), ring.Boot(in.GetNode().GetBoot()), !in.GetUndo())
		}
		return err
	}, func(ctx context.Context, leader weirv1.PeerClient) error {
		out, err := leader.Leave(ctx, in)
		epoch = ring.Epoch(out.GetEpoch())
		return err
	})
	return epoch, err
}

// mark has this node, the leader, mark a member, and returns once the table says so. A node that
// leaves by itself passes its boot, and mark does nothing if that process is no longer a member. An
// operator's request has boot 0, and fails if the id is not a member's or the member is silent.
func (n *Node) mark(ctx context.Context, id string, boot ring.Boot, leaving bool) (epoch ring.Epoch, err error) {
	done := func(t *ring.Table) bool {
		place := t.Find(id)
		return place < 0 || boot != 0 && t.Members[place].Boot != boot || (t.Members[place].State == ring.Leaving) == leaving
	}
	refused := func(t *ring.Table) bool {
		place := t.Find(id)
		return boot == 0 && leaving && place >= 0 && t.Members[place].State == ring.Silent
	}
	t := n.Table()
	switch {
	case boot == 0 && t.Find(id) < 0:
		return 0, fmt.Errorf("drain %q: %w", id, errNoMember)
	case boot == 0 && !leaving && done(t):
		return 0, fmt.Errorf("end the drain of %s: %w", id, errNotLeaving)
	case refused(t):
		return 0, fmt.Errorf("drain %s: %w", id, errLost)
	case done(t):
		return t.Epoch, nil
	case leaving && !slices.ContainsFunc(t.Members, func(m ring.Member) bool { return m.ID != id && m.State == ring.Up }):
		return 0, fmt.Errorf("drain %s: %w", id, errLastUp)
	}
	// A node that leaves by itself has handed the lead on already: if it has it again, the others leave
	// too, and would pass it back and forth.
	if leaving && id == n.cfg.Self.ID && boot == 0 {
		handOn, cancel := context.WithTimeout(ctx, handOnTime)
		defer cancel()
		if err := n.cfg.Proposer.TransferLead(handOn); err == nil {
			return 0, status.Errorf(codes.Unavailable, "drain %s: it has handed the lead on: ask the new leader", id)
		}
	}
	// A term that begins meanwhile forgets what was marked before.
	epoch, err = n.awaitTable(ctx, func(next *ring.Table) bool {
		t = next
		return done(t) || refused(t)
	}, func() { n.control.Mark(id, leaving) })
	if refused(t) {
		return 0, fmt.Errorf("drain %s: %w", id, errLost)
	}
	return epoch, err
}

// resign has this node, the leader, change the voters so that a member can stop. If that takes its own
// vote, it hands the lead on and returns an error: the next leader does the rest.
func (n *Node) resign(ctx context.Context, id string) error {
	err := n.keeper.resign(ctx, id)
	if errors.Is(err, errLeads) {
		return errors.Join(err, n.cfg.Proposer.TransferLead(ctx))
	}
	return err
}

// forget has this node, the leader, forget a member, and returns once the table does not list it.
func (n *Node) forget(ctx context.Context, id string) (epoch ring.Epoch, err error) {
	servers, err := n.cfg.Quorum.Servers()
	if err != nil {
		return 0, fmt.Errorf("remove %s: %w", id, err)
	}
	// A node that was drained and stopped has left the table, but not raft.
	isServer := slices.ContainsFunc(servers, func(s ring.Server) bool { return s.ID == id })
	if n.Table().Find(id) < 0 && !isServer && !slices.Contains(n.keeper.replaced(), id) {
		return 0, fmt.Errorf("remove %q: %w", id, errNoMember)
	}
	if p := n.peer(id); id == n.cfg.Self.ID || p != nil && p.State().Answers {
		return 0, fmt.Errorf("remove %s: %w", id, errAnswers)
	}
	if err := n.keeper.remove(ctx, id); err != nil {
		return 0, err
	}
	if epoch, err = n.awaitTable(ctx, func(t *ring.Table) bool { return t.Find(id) < 0 }, n.keeper.wake); err != nil {
		return 0, err
	}
	tell, cancel := context.WithTimeout(ctx, hearTime)
	defer cancel()
	n.Gather(tell, removedTopic, []byte(id)) // a member that misses this goes on dialling the node
	return epoch, nil
}

// removedTopic tells members the id of a node that an operator has removed. The table cannot tell them:
// it also drops members behind a long cut, which gossip must find again.
const removedTopic = "removed"

// removed is the Handler of removedTopic.
func (n *Node) removed(_ context.Context, id []byte) ([]byte, error) {
	n.gossip.Load().Forget(string(id))
	if n.cfg.Roster != nil {
		n.cfg.Roster.Forget(string(id))
	}
	return nil, nil
}

// awaitTable calls ask repeatedly until the table satisfies so, and returns that table's epoch. It
// fails if this node stops leading or ctx ends.
func (n *Node) awaitTable(ctx context.Context, so func(*ring.Table) bool, ask func()) (epoch ring.Epoch, err error) {
	again := time.NewTicker(findLeaderAgain)
	defer again.Stop()
	for {
		news := n.tables.Next()
		if t := n.Table(); so(t) {
			return t.Epoch, nil
		}
		ask()
		if !n.cfg.Log.Leading() {
			return 0, errNotLeading
		}
		select {
		case <-news:
		case <-again.C:
		case <-ctx.Done():
			return 0, fmt.Errorf("the leader has not committed the table yet: %w", ctx.Err())
		}
	}
}

// lagStep is the resolution of the snapshot lag that nodes report to each other.
const lagStep = 10 * time.Second

// ownSnapshotLag returns what this node tells others of its snapshot, nil if it writes none.
func (n *Node) ownSnapshotLag() *uint32 {
	if n.cfg.SnapshotLag == nil {
		return nil
	}
	return new(uint32(n.cfg.SnapshotLag().Truncate(lagStep).Seconds()))
}

// SnapshotLag returns the age in seconds of the oldest change that a member's snapshot may lack,
// in steps of 10 s. It returns nil if the member writes none, or does not answer.
func (n *Node) SnapshotLag(id string) *uint32 {
	if id == n.cfg.Self.ID {
		return n.ownSnapshotLag()
	}
	n.mu.Lock()
	p := n.peers[id]
	n.mu.Unlock()
	if p == nil {
		return nil
	}
	if s := p.State(); s.Answers && s.SnapshotLag >= 0 {
		return new(uint32(s.SnapshotLag))
	}
	return nil
}

// replicaStep is the resolution of the replica lag that nodes report to each other. It is coarse
// because each new value wakes the leader.
const replicaStep = 500 * time.Millisecond

// ownReplicas returns what this node tells others of its replicas, the lag in milliseconds.
func (n *Node) ownReplicas() (filling, lag uint32) {
	copies, age := n.control.Replicas()
	return uint32(copies), uint32(age.Truncate(replicaStep).Milliseconds())
}

// Replicas returns how many copies of partitions a member has begun to get and are not complete, and
// how old the newest counts are that all its replicas have, in steps of 500 ms. known is false if the
// member does not answer.
func (n *Node) Replicas(id string) (filling uint32, lag time.Duration, known bool) {
	if id == n.cfg.Self.ID {
		filling, millis := n.ownReplicas()
		return filling, time.Duration(millis) * time.Millisecond, true
	}
	p := n.peer(id)
	if p == nil || !p.State().Answers {
		return 0, 0, false
	}
	s := p.State()
	return s.Filling, time.Duration(s.ReplicaLag) * time.Millisecond, true
}

// Version returns the version of weir that a member runs, empty while it does not answer.
func (n *Node) Version(id string) string {
	if id == n.cfg.Self.ID {
		return n.cfg.Version
	}
	if p := n.peer(id); p != nil && p.State().Answers {
		return p.State().Version
	}
	return ""
}
