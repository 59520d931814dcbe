package transport

// This file sends a check to the node that a hint names, while that node is well.

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/weir-io/weir/internal/base/await"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A node whose hints are suspended is probed after firstSuspension. That time doubles up to longestSuspension while the node
// keeps failing, because it may answer probes and still be too slow for checks.
const (
	firstSuspension   = time.Second
	longestSuspension = 16 * time.Second
)

// An identity is what a node has answered to a probe on its present connection.
type identity struct {
	// number stands for the node in hints. It is 0 for a node that gives none.
	number uint32
	// end tells keepIdentity that the identity is no longer used.
	end context.CancelFunc
}

// usesHints reports whether a check may follow a hint, and asks for one.
func (c *Client) usesHints(r *weirv1.CheckRequest) bool {
	if c.hints == nil {
		return false
	}
	nodes := c.pool.list.Load()
	if nodes == nil {
		return false
	}
	if len(*nodes) == 1 {
		c.warnedOfOneNode.Do(func() {
			slog.Warn("weir: asking a key's owner has no effect while only one node is known: give the addresses of all nodes",
				"node", (*nodes)[0].addr)
		})
		return false
	}
	return !r.GetReserve() && !r.GetReport() && !r.GetRefund()
}

// ownerOf returns the node that a hint names for a check, or nil if the check goes where it would without hints.
func (c *Client) ownerOf(r *weirv1.CheckRequest) *node {
	number := c.hints.Owner(r)
	if number == 0 {
		return nil
	}
	nodes := *c.pool.list.Load()
	for _, n := range nodes {
		if id := n.identity.Load(); id == nil || id.number != number {
			continue
		}
		if n.silent.Load() || n.degraded.Load() != nil || n.paused() > 0 {
			return nil
		}
		return n
	}
	for _, n := range nodes {
		n.identifySoon(c.life)
	}
	return nil
}

// learn updates the hint for a check by its verdict.
func (c *Client) learn(r *weirv1.CheckRequest, got answer) {
	if !got.response.GetAllowed() || got.response.GetDegraded() {
		c.hints.Drop(r)
	} else if got.hint != nil {
		c.hints.Learn(r, got.hint)
	}
}

// ownerFirst appends an owner to order, and then the other nodes from the place first on.
func ownerFirst(order []*node, owner *node, nodes []*node, first int) []*node {
	order = append(order, owner)
	for i := range nodes {
		if n := nodes[(first+i)%len(nodes)]; n != owner {
			order = append(order, n)
		}
	}
	return order
}

// suspendHints keeps hints from choosing the node until it has answered another probe.
func (n *node) suspendHints() {
	if id := n.identity.Swap(nil); id != nil {
		id.end()
	}
}

// identifySoon starts keepIdentity unless that is running.
func (n *node) identifySoon(life *Life) {
	if n.identifying.Load() {
		return
	}
	if running := n.identifying.Swap(true); !running {
		life.Go(n.keepIdentity)
	}
}

// keepIdentity probes the node, and keeps its identity until its connection changes or its hints are suspended. It returns
// when the next probe is due.
func (n *node) keepIdentity(ctx context.Context) {
	defer n.identifying.Store(false)
	began := time.Now()
	if number, answered := n.askNumber(ctx); answered {
		valid, end := context.WithCancel(ctx)
		n.identity.Store(&identity{number, end})
		n.conn.WaitForStateChange(valid, connectivity.Ready)
		n.suspendHints()
	}
	if time.Since(began) > longestSuspension {
		n.suspension = 0
	}
	n.suspension = min(max(2*n.suspension, firstSuspension), longestSuspension)
	_ = await.Sleep(ctx, n.suspension) // it fails only if the client is closed
}

// askNumber sends the node a frame without checks, which is admitted like any other.
func (n *node) askNumber(ctx context.Context) (number uint32, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	call, err := weirv1.NewLimiterClient(n.conn).CheckStream(ctx)
	if err != nil {
		return 0, false
	}
	_ = call.Send(&weirv1.CheckStreamRequest{Hints: true}) // Recv returns its error
	_ = call.CloseSend()
	r, err := call.Recv()
	_, _ = call.Recv() // the call ends in order, so that the node records no failure
	return r.GetNode(), err == nil && r.GetError() == nil
}
