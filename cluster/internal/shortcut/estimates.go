package shortcut

// This file lets checks of eventual policies pass without their owners. Package eventual has the rule.

import (
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/eventual"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// estimate admits those items at some places of a batch that need not wait for their owners, and returns the other places.
func (s *Shortcuts) estimate(p *Pass, b *charge.Batch, places []int32) []int32 {
	rest, m := places[:0], p.moment(p.Now)
	for _, i := range places {
		it := &b.Items[i]
		if it.MayEstimate && !it.Peek && s.estimates.Admit(m, b.Charges[it.First:it.End], b.Statuses[it.First:it.End]) {
			it.Allowed, it.Forwarded, it.Estimated = true, false, true
		} else {
			rest = append(rest, i)
		}
	}
	if admitted := len(places) - len(rest); admitted > 0 {
		s.estimated.Add(int64(admitted))
		p.Estimated = true
	}
	return rest
}

// learnCounts records what the owners said of the eventual limits of an item, unless that is a peek.
func (s *Shortcuts) learnCounts(call eventual.Call, b *charge.Batch, it *charge.Item) {
	for j := it.First; j < it.End; j++ {
		if b.Charges[j].Eventual && !it.Peek {
			s.estimates.Learn(call, &b.Charges[j], &b.Statuses[j], it.Err)
		}
	}
}

// TakeReports appends one report for each bucket with estimated hits that are in no report yet. The caller decides each as an
// item of a batch, and passes that to [Shortcuts.Confirm].
func (s *Shortcuts) TakeReports(reports []bucket.Charge) []bucket.Charge {
	return s.estimates.TakeReports(reports)
}

// TakeReportsAhead is TakeReports for the buckets that have denied items at some places of a batch. Their owners did not know
// those hits, so the retry times are too short. again has the places that are to be asked again after the reports.
func (s *Shortcuts) TakeReportsAhead(b *charge.Batch, places []int32) (reports []bucket.Charge, again []int32) {
	for _, i := range places {
		it := &b.Items[i]
		if !it.MayEstimate || it.Allowed || it.Err != nil {
			continue
		}
		for j := it.First; j < it.End; j++ {
			reports = s.estimates.TakeReportOf(reports, &b.Charges[j])
		}
		if len(reports) > 0 { // a later item may have the same bucket
			again = append(again, i)
		}
	}
	return reports, again
}

// Confirm takes a decided batch of reports. It reports true if hits are due again, because the queue to their owner had no room.
func (s *Shortcuts) Confirm(call eventual.Call, reports *charge.Batch) (isDueAgain bool) {
	for i := range reports.Charges {
		isDueAgain = s.estimates.Confirm(call, &reports.Charges[i], &reports.Statuses[i], reports.Items[i].Err) || isDueAgain
	}
	return isDueAgain
}
