package node

import (
	"context"
	"errors"
	"time"

	"github.com/weir-io/weir/internal/frontend/settle"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	heldTopic   = "held"                 // asks whether a node's gate holds it; an empty answer says no
	heldTimeout = 500 * time.Millisecond // for the answers, which must come well within a probe's deadline
)

// inService returns what /readyz?settled asks: it returns nil from when the node's [settle.Gate] has opened, as long
// as the node answers checks and does not drain.
func (n *Node) inService() func(context.Context) error {
	var gate settle.Gate
	n.cluster.Handle(heldTopic, func(context.Context, []byte) ([]byte, error) {
		if gate.Holds() {
			return []byte(heldTopic), nil
		}
		return nil, nil
	})
	looking := make(chan struct{}, 1) // callers need no credential, so only one at a time asks the other members
	return func(ctx context.Context) error {
		if n.draining.Load() {
			return n.Ready()
		}
		if gate.Open() {
			return n.answers()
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
func (n *Node) sight(ctx context.Context) (settle.Sight, error) {
	s := settle.Sight{OthersServe: n.othersServe(ctx), At: time.Now(), Answers: n.answers(), Ready: n.Ready()}
	var membersErr, tableErr error
	s.Members, membersErr = n.Members(ctx)
	s.Table, tableErr = n.admin.GetTable(ctx, &weirv1.GetTableRequest{})
	return s, errors.Join(membersErr, tableErr)
}

// othersServe reports whether another member answers pings, and does not say that its gate holds it. Earlier
// releases have no gate.
func (n *Node) othersServe(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, heldTimeout)
	defer cancel()
	held, _ := n.cluster.Gather(ctx, heldTopic, nil)
	for _, m := range n.cluster.Table().Members {
		if _, answers := n.cluster.Answers(m.ID); answers && m.ID != n.self.ID && len(held[m.ID]) == 0 {
			return true
		}
	}
	return false
}
