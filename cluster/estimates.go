package cluster

// This file lets checks of eventual policies pass without their owners, and reports their hits. Package eventual has the rule.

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

// estimates is the state of the checks that a node has admitted by itself.
type estimates struct {
	table    eventual.Table
	admitted atomic.Int64 // items, since the process began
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

func (e *estimates) markDue() {
	if !e.isDue.Load() && !e.isDue.Swap(true) {
		broadcast.Notify(e.due)
	}
}

// isBehind reports whether the owners do not keep up with the reports, or did not a moment ago.
func (e *estimates) isBehind(now time.Duration) bool {
	return int64(now) < e.pausedUntil.Load() || e.underWay.Load() > maxReports
}

// mayEstimate reports whether checks may pass without their owners. A pause lasts until the overload has ended.
func (n *Node) mayEstimate(now time.Duration) bool {
	behind := n.estimates.isBehind(now)
	if behind && n.cfg.Overloaded() {
		n.pauseEstimates()
	}
	return !behind
}

// pauseEstimates records that an owner responds, but cannot keep up with this node's reports.
func (n *Node) pauseEstimates() {
	n.estimates.pausedUntil.Store(int64(time.Since(n.began) + backlogPause))
}

// overloaded reports whether the calls of this node's clients, or its reports, have to wait for their turn.
func (n *Node) overloaded() bool {
	return n.cfg.Overloaded() || n.estimates.isBehind(time.Since(n.began))
}

// estimate admits those items at some places of a batch that need not wait for their owners, and returns the other places.
func (n *Node) estimate(m eventual.Moment, b *charge.Batch, places []int32) []int32 {
	rest := places[:0]
	for _, i := range places {
		it := &b.Items[i]
		if it.MayEstimate && !it.Peek && n.estimates.table.Admit(m, b.Charges[it.First:it.End], b.Statuses[it.First:it.End]) {
			it.Allowed, it.Forwarded, it.Estimated = true, false, true
		} else {
			rest = append(rest, i)
		}
	}
	if admitted := len(places) - len(rest); admitted > 0 {
		n.estimates.admitted.Add(int64(admitted))
		n.estimates.markDue()
	}
	return rest
}

// reportAhead reports the unsent hits of the buckets that have denied items at some places of a batch, and returns the
// places that are to be asked again. Their owners did not know those hits, so the retry times are too short.
func (n *Node) reportAhead(ctx context.Context, b *charge.Batch, places []int32) (again []int32) {
	var reports []bucket.Charge
	for _, i := range places {
		it := &b.Items[i]
		if !it.MayEstimate || it.Allowed || it.Err != nil {
			continue
		}
		for j := it.First; j < it.End; j++ {
			reports = n.estimates.table.TakeReportOf(reports, &b.Charges[j])
		}
		if len(reports) > 0 { // a later item may have the same bucket
			again = append(again, i)
		}
	}
	if len(reports) == 0 {
		return nil
	}
	byOwner := n.batchesByOwner(reports)
	sent := make(chan struct{}, len(byOwner))
	for _, ofOwner := range byOwner {
		n.wg.Go(func() { // a report outlasts the check, or its hits would be lost
			n.sendReports(context.WithoutCancel(ctx), ofOwner)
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

// endOfCall describes a call to owners that ends now.
func (n *Node) endOfCall(began time.Duration, now int64) eventual.Call {
	return eventual.Call{Moment: eventual.Moment{Now: now, Members: int64(max(len(n.Table().Members), 1))}, Began: began}
}

// learnCounts records what the owners said of the eventual limits at some places of a batch.
func (n *Node) learnCounts(call eventual.Call, b *charge.Batch, places []int32) {
	for _, i := range places {
		it := &b.Items[i]
		for j := it.First; j < it.End; j++ {
			if b.Charges[j].Eventual {
				n.estimates.table.Learn(call, &b.Charges[j], &b.Statuses[j], it.Err)
			}
		}
	}
}

// reportEstimates sends the admitted hits to their owners, until the last ones are delivered or ctx ends.
func (n *Node) reportEstimates(ctx context.Context) {
	e := &n.estimates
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
		reports = e.table.TakeReports(reports[:0])
		for _, b := range n.batchesByOwner(reports) { // so a slow owner delays no other
			sending.Go(func() { n.sendReports(ctx, b) })
		}
	}
}

var reportBatches = sync.Pool{New: func() any { return new(charge.Batch) }}

func (n *Node) batchesByOwner(reports []bucket.Charge) map[int16]*charge.Batch {
	table, byOwner := n.Table(), map[int16]*charge.Batch{}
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

func (n *Node) sendReports(ctx context.Context, b *charge.Batch) {
	defer reportBatches.Put(b)
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	began := time.Since(n.began)
	n.estimates.underWay.Add(int64(len(b.Charges)))
	n.Decide(ctx, b)
	n.estimates.underWay.Add(-int64(len(b.Charges)))
	call := n.endOfCall(began, n.clock.Now())
	for i := range b.Charges {
		if n.estimates.table.Confirm(call, &b.Charges[i], &b.Statuses[i], b.Items[i].Err) {
			n.estimates.markDue()
		}
	}
}

// finishReports waits until the admitted hits are reported, or ctx ends. No check may follow.
func (n *Node) finishReports(ctx context.Context) {
	if n.stop == nil {
		return // the node has not started
	}
	n.estimates.closeLast.Do(func() { close(n.estimates.last) })
	select {
	case <-n.estimates.done:
	case <-ctx.Done():
	}
}
