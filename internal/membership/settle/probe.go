package settle

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/internal/base/fanout"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

const (
	heldTopic   = "held"                 // asks whether a node's gate holds it; an empty answer says no
	heldTimeout = 500 * time.Millisecond // for the answers, which must come well within a probe's deadline
)

// rejoinTopic asks whether a node waits to rejoin without a leader.
var rejoinTopic = fanout.NewTopic[*emptypb.Empty, *wrapperspb.BoolValue]("settle.rejoin")

// Members is the cluster, as a probe asks it.
type Members interface {
	Table() *ring.Table
	Answers(id string) (ring.Boot, bool)
	Hears(id string) bool
	Handle(topic string, h func(ctx context.Context, question []byte) ([]byte, error))
	Gather(ctx context.Context, topic string, question []byte) (map[string][]byte, map[string]error)
	AskMember(ctx context.Context, id, topic string, question []byte) ([]byte, error)
}

// A Node is the node that a probe looks at.
type Node struct {
	ID       string
	Members  Members
	Admin    weirv1.AdminServer
	Draining func() bool
	Answers  func() error // returns why the node answers no checks, or nil if it does
	Ready    func() error // returns why the node is not ready, or nil if it is
}

// Probe returns what /readyz?settled asks: it returns nil from when the node's [Gate] has opened, as long
// as the node answers checks and does not drain.
func Probe(n Node) func(context.Context) error {
	var gate Gate
	n.Members.Handle(heldTopic, func(context.Context, []byte) ([]byte, error) {
		if gate.Holds() {
			return []byte(heldTopic), nil
		}
		return nil, nil
	})
	rejoinTopic.Handle(n.Members, func(ctx context.Context, _ *emptypb.Empty) (*wrapperspb.BoolValue, error) {
		list, err := n.Admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
		return wrapperspb.Bool(waitsToRejoin(list)), err
	})
	looking := make(chan struct{}, 1) // callers need no credential, so only one at a time asks the other members
	return func(ctx context.Context) error {
		if n.Draining() {
			return n.Ready()
		}
		if gate.Open() {
			return n.Answers()
		}
		select {
		case looking <- struct{}{}:
			defer func() { <-looking }()
		case <-ctx.Done():
			return ctx.Err()
		}
		sight, err := n.sight(ctx)
		if err != nil {
			return err
		}
		return gate.Ask(sight)
	}
}

// sight returns what the node sees of itself and its cluster.
func (n *Node) sight(ctx context.Context) (Sight, error) {
	s := Sight{OthersServe: n.othersServe(ctx), At: time.Now(), Answers: n.Answers(), Ready: n.Ready()}
	var membersErr, tableErr error
	s.Members, membersErr = n.Admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
	s.Table, tableErr = n.Admin.GetTable(ctx, &weirv1.GetTableRequest{})
	s.OthersWait = waitsToRejoin(s.Members) && n.othersWait(ctx, s.Members)
	return s, errors.Join(membersErr, tableErr)
}

// othersServe reports whether another member answers pings, and does not say that its gate holds it. Earlier
// releases have no gate.
func (n *Node) othersServe(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, heldTimeout)
	defer cancel()
	held, _ := n.Members.Gather(ctx, heldTopic, nil)
	for _, m := range n.Members.Table().Members {
		if _, answers := n.Members.Answers(m.ID); answers && m.ID != n.ID && len(held[m.ID]) == 0 {
			return true
		}
	}
	return false
}

// othersWait reports whether pings or gossip show other nodes, and each of them says that it waits to rejoin. It also
// asks the nodes that the table does not list, since those may have left before this one.
func (n *Node) othersWait(ctx context.Context, list *weirv1.ListMembersResponse) (wait bool) {
	ctx, cancel := context.WithTimeout(ctx, heldTimeout)
	defer cancel()
	for _, m := range slices.Concat(list.GetMembers(), list.GetOthers()) {
		if m.GetNodeId() == n.ID || !n.Members.Hears(m.GetNodeId()) {
			continue
		}
		if waits, err := rejoinTopic.Ask(ctx, n.Members, m.GetNodeId(), new(emptypb.Empty)); err != nil || !waits.GetValue() {
			return false
		}
		wait = true
	}
	return wait
}
