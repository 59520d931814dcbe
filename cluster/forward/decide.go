package forward

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/shortcut"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// Decide decides every item of b by ctx's deadline, each all or nothing, and fills in
// Allowed, Err and the statuses. Charges this node owns are decided here, on one reading
// of the clock; the others travel to their owners. Charges that no owner answers are
// decided on rights or by their limits' fail modes, and the statuses say so. Metered reservations, and
// metered charges that act once, also wait for their replicas. An item that may be estimated need not wait for its owners.
func (f *Forwarder) Decide(ctx context.Context, b *charge.Batch) {
	v, tenure := f.cfg.View(), f.cfg.Control.Tenure()
	if len(v.Table.Members) > 1 {
		if refused := f.refuseAbandoned(b); refused {
			return
		}
		defer f.awaitBatch(ctx, b)
	}
	b.Scratch = slices.Grow(b.Scratch[:0], len(b.Items))
	pass := shortcut.Pass{Table: v.Table, Now: f.cfg.Clock.Now(), Leased: tenure != 0}
	rest, unsure := f.routing.TakeOwn(v, pass.Leased, pass.Now, b, b.Scratch), 0
	if len(rest) < len(b.Items) {
		rest, unsure = route.ConfirmOwn(tenure, f.cfg.Control.Tenure(), b, rest)
	}
	if len(rest) > 0 {
		pass.Since, pass.Withheld = f.since(), unsure > 0
		pass.Behind = !f.mayEstimate(pass.Since)
	}
	rest = f.shortcuts.Before(&pass, b, rest)
	if pass.Estimated {
		f.reports.markDue()
	}
	answered := pass.Now
	if len(rest) > 0 {
		unsure += f.forward(ctx, b, rest)
		answered = f.cfg.Clock.Now()
	}
	f.shortcuts.After(&pass, answered, b, rest)
	if unsure > 0 {
		f.metrics.refundsUnsure.Add(float64(unsure))
	}
}

// forward has the items at some places of a batch decided by their owners, or else on rights. It returns how many takes may stay
// counted without a verdict that rests on them.
func (f *Forwarder) forward(ctx context.Context, b *charge.Batch, places []int32) (unsure int) {
	r := batches.Get().(*route.Batch)
	defer batches.Put(r)
	f.carryOut(ctx, r, r.Take(&f.routing, f.moment(ctx), b, places))
	unsure = r.Unsure()
	if again := f.reportAhead(ctx, b, places); len(again) > 0 {
		f.carryOut(ctx, r, r.Take(&f.routing, f.moment(ctx), b, again))
	}
	return unsure
}

// batches keeps the memory of batches that were forwarded.
var batches = sync.Pool{New: func() any { return new(route.Batch) }}

// moment returns how things are now.
func (f *Forwarder) moment(ctx context.Context) route.Moment {
	m := route.Moment{View: f.cfg.View(), Ended: ctx.Err(), Unlisted: f.cfg.Unlisted()}
	f.cfg.Control.Moment(&m)
	m.Since = time.Duration(m.Mono)
	if end, ok := ctx.Deadline(); ok {
		m.Deadline = max(end.Sub(f.began), 1)
	}
	return m
}

// carryOut does what a batch asks for, and steps it until it is done.
func (f *Forwarder) carryOut(ctx context.Context, r *route.Batch, todo route.Todo) {
	var news <-chan struct{}
	for ; !todo.Done; todo = r.Step(f.moment(ctx)) {
		news = f.do(ctx, todo, news)
	}
}

// do does what a machine of package route asks for before its next step. news is closed when there is a
// newer table or a lease: the caller passes nil at first, and then what the last call returned.
func (f *Forwarder) do(ctx context.Context, todo route.Todo, news <-chan struct{}) <-chan struct{} {
	spans := f.traceCalls(ctx, todo.Calls)
	for _, c := range todo.Calls {
		p := c.To.(*peer.Peer)
		backlogged := todo.MayShed && p.Backlogged(&c.Call)
		switch {
		case backlogged && c.OnlyAsks():
			c.End = route.Abandoned // it was never queued, so its items are refused for overload
		case backlogged && c.OnlyReportsEstimates():
			c.End = route.Abandoned // they are due again
			f.pauseEstimates()
		default:
			p.Send(&c.Call)
		}
	}
	awaited := time.Duration(0)
	for i, c := range todo.Calls {
		if c.End != route.Abandoned {
			f.await(ctx, c, awaited)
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
		late := time.NewTimer(todo.Wait - f.since())
		defer late.Stop()
		select {
		case <-news:
		case <-late.C:
		case <-ctx.Done():
		}
	}
	return f.cfg.Changed()
}

// await waits for the answers to a call, not longer than the caller does, and tells the peer's
// circuit breaker how many came. Earlier calls of the step may have kept the caller until awaited.
func (f *Forwarder) await(ctx context.Context, c *route.Call, awaited time.Duration) {
	p := c.To.(*peer.Peer)
	finished := p.Wait(ctx, &c.Call, c.Patience)
	if !finished && c.Extend(p.Due(&c.Call)) {
		finished = p.Wait(ctx, &c.Call, c.Patience)
	}
	switch {
	case finished || !c.Goes && f.stoodStill(ctx, p, c, awaited):
		c.End = route.Answered
	case c.Goes:
		c.End = route.Left
		return
	default:
		c.End = route.Abandoned
		p.Abandon(&c.Call)
	}
	answered, missed := c.Score(&f.routing, ctx.Err() != nil)
	if missed > 0 && p.Answering() && c.OnlyReportsEstimates() {
		f.pauseEstimates()
	}
	// A peer that keeps answering has not failed. Its replica and the fail modes would give wrong verdicts.
	delayed := f.routing.Overloaded.Delays(p) && p.Answering()
	c.Overloaded = delayed && c.OnlyAsks()
	if delayed {
		missed = 0
	}
	if missed > 0 {
		f.cfg.Logger.Debug("peer did not respond in time", "peer", p.Process().ID, "missed", missed, "of", len(c.Items), "waited", c.Hop+f.since()-c.Patience)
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
func (f *Forwarder) stoodStill(ctx context.Context, p *peer.Peer, c *route.Call, awaited time.Duration) bool {
	m := f.moment(ctx)
	grace := c.Grace(&m, awaited)
	return grace > 0 && p.Wait(ctx, &c.Call, m.Since+grace)
}
