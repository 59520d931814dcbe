package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/eventual"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// Decide decides every item of b by ctx's deadline, each all or nothing, and fills in
// Allowed, Err and the statuses. Charges this node owns are decided here, on one reading
// of the clock; the others travel to their owners. Charges that no owner answers are
// decided on rights or by their limits' fail modes, and the statuses say so. Metered reservations, and
// metered charges that act once, also wait for their replicas. An item that may be estimated need not wait for its owners.
func (n *Node) Decide(ctx context.Context, b *charge.Batch) {
	v, tenure := n.view.Load(), n.control.Tenure()
	if len(v.Table.Members) > 1 {
		if refused := n.refuseAbandoned(b); refused {
			return
		}
		defer n.awaitBatch(ctx, b)
	}
	frees := len(v.Table.Members) > 1 && givesBack(b.Charges)
	if frees {
		defer n.voidDenials(b.Charges)
	}
	b.Scratch = slices.Grow(b.Scratch[:0], len(b.Items))
	now := n.clock.Now()
	rest := n.stores.TakeOwn(&v.View, tenure != 0, now, b, b.Scratch)
	withheld := 0
	if len(rest) < len(b.Items) {
		rest, withheld = route.ConfirmOwn(tenure, n.control.Tenure(), b, rest)
		if len(v.Table.Members) > 1 {
			n.exhausted.recordOwn(now, b, rest)
		}
	}
	if len(rest) == 0 {
		return
	}
	asked := reading{mono: time.Since(n.began), now: n.clock.Now(), epoch: v.Table.Epoch}
	if tenure != 0 && withheld == 0 && n.mayEstimate(asked.mono) { // a node without a lease may be cut off
		if rest = n.estimate(eventual.Moment{Now: asked.now, Members: int64(len(v.Table.Members))}, b, rest); len(rest) == 0 {
			return
		}
	}
	if !frees && withheld == 0 {
		if rest = n.denials.repeat(asked, b, rest); len(rest) == 0 {
			return
		}
	}
	r := batches.Get().(*route.Batch)
	defer batches.Put(r)
	restricted := n.exhausted.restrict(asked.now, b, rest)
	n.carryOut(ctx, r, r.Take(&n.routing, n.moment(ctx), b, rest))
	unsure := withheld + r.Unsure()
	if again := n.reportAhead(ctx, b, rest); len(again) > 0 {
		n.carryOut(ctx, r, r.Take(&n.routing, n.moment(ctx), b, again))
	}
	answered := n.clock.Now()
	denyRestricted(answered, n.stores.Overlay, b, restricted)
	n.exhausted.record(answered, b, rest)
	n.denials.record(asked, answered, b, rest)
	n.learnCounts(n.endOfCall(asked.mono, answered), b, rest)
	if unsure > 0 {
		n.metrics.refundsUnsure.Add(float64(unsure))
	}
}

// Leased reports whether the node may decide as the owner of its partitions now.
func (n *Node) Leased() bool { return n.control.Tenure() != 0 }

// givesBack reports whether one of the charges returns hits.
func givesBack(charges []bucket.Charge) bool {
	for i := range charges {
		if charges[i].Intent == bucket.Return {
			return true
		}
	}
	return false
}

// voidDenials forgets the denials that charges which make room may have made untrue.
func (n *Node) voidDenials(charges []bucket.Charge) {
	n.denials.void(time.Since(n.began), charges)
	n.exhausted.forget(charges)
}

// batches keeps the memory of batches that were forwarded.
var batches = sync.Pool{New: func() any { return new(route.Batch) }}

// moment returns how things are now.
func (n *Node) moment(ctx context.Context) route.Moment {
	m := route.Moment{View: &n.view.Load().View, Ended: ctx.Err(), Unlisted: n.unlisted.Load()}
	n.control.Moment(&m)
	m.Since = time.Duration(m.Mono)
	if end, ok := ctx.Deadline(); ok {
		m.Deadline = max(n.sinceBegan(end), 1)
	}
	return m
}

// carryOut does what a batch asks for, and steps it until it is done.
func (n *Node) carryOut(ctx context.Context, r *route.Batch, todo route.Todo) {
	var news <-chan struct{}
	for ; !todo.Done; todo = r.Step(n.moment(ctx)) {
		news = n.do(ctx, todo, news)
	}
}

// do does what a machine of package route asks for before its next step. news is closed when there is a
// newer table or a lease: the caller passes nil at first, and then what the last call returned.
func (n *Node) do(ctx context.Context, todo route.Todo, news <-chan struct{}) <-chan struct{} {
	spans := n.traceCalls(ctx, todo.Calls)
	for _, c := range todo.Calls {
		p := c.To.(*peer.Peer)
		backlogged := todo.MayShed && p.Backlogged(&c.Call)
		switch {
		case backlogged && c.OnlyAsks():
			c.End = route.Abandoned // it was never queued, so its items are refused for overload
		case backlogged && c.OnlyReportsEstimates():
			c.End = route.Abandoned // they are due again
			n.pauseEstimates()
		default:
			p.Send(&c.Call)
		}
	}
	awaited := time.Duration(0)
	for i, c := range todo.Calls {
		if c.End != route.Abandoned {
			n.await(ctx, c, awaited)
		}
		if spans != nil {
			spans[i].awaited(c)
		}
		awaited = max(awaited, c.Patience)
	}
	if todo.Wait == 0 {
		return news
	}
	if news != nil { // else step again first: what the machine waits for may have come already
		late := time.NewTimer(todo.Wait - n.sinceBegan(time.Now()))
		defer late.Stop()
		select {
		case <-news:
		case <-late.C:
		case <-ctx.Done():
		}
	}
	return n.tables.Next()
}

// await waits for the answers to a call, not longer than the caller does, and tells the peer's
// circuit breaker how many came. Earlier calls of the step may have kept the caller until awaited.
func (n *Node) await(ctx context.Context, c *route.Call, awaited time.Duration) {
	p := c.To.(*peer.Peer)
	finished := p.Wait(ctx, &c.Call, c.Patience)
	if !finished && c.Extend(p.Due(&c.Call)) {
		finished = p.Wait(ctx, &c.Call, c.Patience)
	}
	switch {
	case finished || !c.Goes && n.stoodStill(ctx, p, c, awaited):
		c.End = route.Answered
	case c.Goes:
		c.End = route.Left
		return
	default:
		c.End = route.Abandoned
		p.Abandon(&c.Call)
	}
	answered, missed := c.Score(&n.routing, ctx.Err() != nil)
	if missed > 0 && p.Answering() && c.OnlyReportsEstimates() {
		n.pauseEstimates()
	}
	// A peer that keeps answering has not failed. Its replica and the fail modes would give wrong verdicts.
	delayed := n.routing.Overloaded.Delays(p) && p.Answering()
	c.Overloaded = delayed && c.OnlyAsks()
	if delayed {
		missed = 0
	}
	if missed > 0 {
		n.log.Debug("peer did not respond in time", "peer", p.Process().ID, "missed", missed, "of", len(c.Items), "waited", c.Hop+n.sinceBegan(time.Now())-c.Patience)
	}
	p.Note(answered, missed)
}

// An overload reports whether this node is overloaded.
type overload func() bool

// Delays reports whether overload, here or at a peer, explains why that peer's answers are late.
func (here overload) Delays(p route.Peer) bool { return p.(*peer.Peer).Delayed(here()) }

// stoodStill reports whether a call was answered after all although its time is over. If the
// timer rang late, this process did not run for some time, and answers may have come that it only
// has to read.
func (n *Node) stoodStill(ctx context.Context, p *peer.Peer, c *route.Call, awaited time.Duration) bool {
	m := n.moment(ctx)
	grace := c.Grace(&m, awaited)
	return grace > 0 && p.Wait(ctx, &c.Call, m.Since+grace)
}
