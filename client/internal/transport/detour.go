package transport

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// detourEvery lies between two comparisons of a node that may be cut off with another one.
const detourEvery = 200 * time.Millisecond

// cutOff reports whether a verdict is degraded because its node reached no owner with a lease. Other reasons,
// such as full memory, are the owner's own, and every node would give them.
func cutOff(r *weirv1.CheckResponse) bool {
	switch r.GetDegradedReason() {
	case weirv1.DegradedReason_DEGRADED_REASON_UNLEASED, weirv1.DegradedReason_DEGRADED_REASON_REPLICA,
		weirv1.DegradedReason_DEGRADED_REASON_OWN_RIGHT, weirv1.DegradedReason_DEGRADED_REASON_OPEN,
		weirv1.DegradedReason_DEGRADED_REASON_CLOSED:
		return true
	}
	return false
}

// heard notes a node's verdict on a request. If the node may be cut off, a search for a better one begins.
func (c *Client) heard(n *node, request *weirv1.CheckRequest, verdict *weirv1.CheckResponse) {
	if !cutOff(verdict) || len(*c.pool.list.Load()) == 1 {
		return
	}
	if n.degraded.Swap(request) == nil {
		c.life.Go(func(ctx context.Context) { c.compare(ctx, n) })
	}
}

// compare peeks at a node with its latest degraded request, until the answer is exact or there is none. Meanwhile
// the node's calls take a detour to another node, as long as that one answers the same peek exactly. So no call
// goes to a node that is out of the client's reach too, and none moves if all nodes have lost an owner.
func (c *Client) compare(ctx context.Context, n *node) {
	defer n.degraded.Store(nil)
	defer n.detour.Store(nil)
	every := time.NewTicker(detourEvery)
	defer every.Stop()
	for step := 0; ; {
		request := proto.CloneOf(n.degraded.Load())
		request.Peek, request.Report, request.Refund, request.Reserve = true, false, false, false
		if !cutOff(n.peek(ctx, request)) {
			return
		}
		nodes := *c.pool.list.Load()
		place := slices.Index(nodes, n)
		if place < 0 || len(nodes) == 1 {
			return
		}
		other := nodes[(place+1+step%(len(nodes)-1))%len(nodes)]
		// A verdict by no limit proves nothing: that node may lack the policy.
		if r := other.peek(ctx, request); r.GetAlgorithm() != 0 && !cutOff(r) {
			n.detour.Store(other)
		} else {
			n.detour.Store(nil)
			step++
		}
		select {
		case <-ctx.Done():
			return
		case <-every.C:
		}
	}
}

// peek returns the node's verdict on a request that counts nothing, nil if it gives none.
func (n *node) peek(ctx context.Context, request *weirv1.CheckRequest) *weirv1.CheckResponse {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	r, err := weirv1.NewLimiterClient(n.conn).Check(ctx, request)
	if err != nil {
		return nil
	}
	return r
}

// around returns the place of the node that takes the calls of the one at a place: its detour, or itself.
func around(nodes []*node, place int) int {
	if other := nodes[place].detour.Load(); other != nil && !other.silent.Load() {
		if i := slices.Index(nodes, other); i >= 0 {
			return i
		}
	}
	return place
}
