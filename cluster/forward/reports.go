package forward

// This file reports the hits that checks of eventual policies have taken without their owners.

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/eventual"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/limiter/charge"
)

const (
	// reportDelay is how long hits are collected. With a timer that is late, they are still sent within 10 ms.
	reportDelay = 8 * time.Millisecond
	// reportTimeout is the deadline of a report, which leaves time for all its fallbacks. With reportDelay, it bounds the
	// reports that are under way to one owner.
	reportTimeout = 5 * time.Second
	// backlogPause is for how long no check is estimated after owners could not keep up with the reports.
	backlogPause = time.Second
	// maxReports is how many reports may be under way before the node counts as overloaded.
	maxReports = 8192
)

// reports is the state of the reports of estimated hits.
type reports struct {
	// pausedUntil is the time since the process began until which all checks go to their owners. Their callers then wait
	// or are refused, as under any overload. Estimated checks would go on adding reports that delay other domains.
	pausedUntil atomic.Int64
	underWay    atomic.Int64 // reports

	isDue atomic.Bool   // hits wait for the next round of reports
	due   chan struct{} // gets a value when isDue is set; room for one
	last  chan struct{} // closed when no more checks will come
	done  chan struct{} // closed when the reports after that have ended

	closeLast sync.Once
}

func (e *reports) markDue() {
	if !e.isDue.Load() && !e.isDue.Swap(true) {
		broadcast.Notify(e.due)
	}
}

// isBehind reports whether the owners do not keep up with the reports, or did not a moment ago.
func (e *reports) isBehind(now time.Duration) bool {
	return int64(now) < e.pausedUntil.Load() || e.underWay.Load() > maxReports
}

// mayEstimate reports whether checks may pass without their owners. A pause lasts until the overload has ended.
func (f *Forwarder) mayEstimate(now time.Duration) bool {
	behind := f.reports.isBehind(now)
	if behind && f.cfg.Overloaded() {
		f.pauseEstimates()
	}
	return !behind
}

// pauseEstimates records that an owner responds, but cannot keep up with this node's reports.
func (f *Forwarder) pauseEstimates() {
	f.reports.pausedUntil.Store(int64(f.since() + backlogPause))
}

// Overloaded reports whether the calls of this node's clients, or its reports, have to wait for their turn.
func (f *Forwarder) Overloaded() bool {
	return f.cfg.Overloaded() || f.reports.isBehind(f.since())
}

// reportAhead reports the unsent hits of the buckets that have denied items at some places of a batch, and returns the
// places that are to be asked again.
func (f *Forwarder) reportAhead(ctx context.Context, b *charge.Batch, places []int32) []int32 {
	reports, again := f.shortcuts.TakeReportsAhead(b, places)
	if len(reports) == 0 {
		return nil
	}
	byOwner := f.batchesByOwner(reports)
	sent := make(chan struct{}, len(byOwner))
	for _, ofOwner := range byOwner {
		f.ahead.Go(func() { // a report outlasts the check, or its hits would be lost
			f.sendReports(context.WithoutCancel(ctx), ofOwner)
			sent <- struct{}{}
		})
	}
	for range byOwner {
		select {
		case <-sent:
		case <-ctx.Done():
			return nil
		}
	}
	return again
}

// reportEstimates sends the admitted hits to their owners, until the last ones are delivered or ctx ends.
func (f *Forwarder) reportEstimates(ctx context.Context) {
	e := &f.reports
	defer close(e.done)
	var sending sync.WaitGroup
	defer sending.Wait()
	var reports []bucket.Charge
	for {
		select {
		case <-e.due:
		case <-e.last:
			if !e.isDue.Load() {
				sending.Wait() // a report may become due again
			}
			if !e.isDue.Load() {
				return
			}
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(reportDelay):
		case <-ctx.Done():
			return
		}
		e.isDue.Store(false)
		reports = f.shortcuts.TakeReports(reports[:0])
		for _, b := range f.batchesByOwner(reports) { // so a slow owner delays no other
			sending.Go(func() { f.sendReports(ctx, b) })
		}
	}
}

var reportBatches = sync.Pool{New: func() any { return new(charge.Batch) }}

func (f *Forwarder) batchesByOwner(reports []bucket.Charge) map[int16]*charge.Batch {
	table, byOwner := f.cfg.View().Table, map[int16]*charge.Batch{}
	for i := range reports {
		owner := table.Rows[reports[i].Hash.Partition()].Owner
		b := byOwner[owner]
		if b == nil {
			b = reportBatches.Get().(*charge.Batch)
			b.Items, b.Charges, b.Statuses = b.Items[:0], b.Charges[:0], b.Statuses[:0]
			byOwner[owner] = b
		}
		at := int32(len(b.Charges))
		b.Items = append(b.Items, charge.Item{First: at, End: at + 1})
		b.Charges, b.Statuses = append(b.Charges, reports[i]), append(b.Statuses, bucket.Status{})
	}
	return byOwner
}

func (f *Forwarder) sendReports(ctx context.Context, b *charge.Batch) {
	defer reportBatches.Put(b)
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	began := f.since()
	f.reports.underWay.Add(int64(len(b.Charges)))
	f.Decide(ctx, b)
	f.reports.underWay.Add(-int64(len(b.Charges)))
	ended := eventual.Moment{Now: f.cfg.Clock.Now(), Members: int64(max(f.members(), 1))}
	if f.shortcuts.Confirm(eventual.Call{Moment: ended, Began: began}, b) {
		f.reports.markDue()
	}
}

// finishReports waits until the admitted hits are reported, or ctx ends. No check may follow.
func (f *Forwarder) finishReports(ctx context.Context) {
	f.reports.closeLast.Do(func() { close(f.reports.last) })
	select {
	case <-f.reports.done:
	case <-ctx.Done():
	}
}
