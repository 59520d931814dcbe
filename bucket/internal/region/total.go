package region

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// Backlogs cannot be added, since each would drain at the full rate. A global token or leaky bucket therefore holds the
// hits of all regions. A [record.Own] counts those of this region, and the other regions charge the rise of that total.

const (
	// timely is the delay up to which hits are charged in full. Later ones may have drained on their way.
	timely = int64(500 * time.Millisecond)
	// cutDelay is the delay from which hits cause no debt.
	cutDelay = int64(2 * time.Second)
)

// Backlog returns the backlog of a bucket whose changes go into an own total, and 0 for any other.
func (p *Links) Backlog(s *slots.Slot, rule *rules.Rule, now int64) int64 {
	if rule.Global && rule.Limit.Drains() && rule.Limit.Count > 0 && !p.table.IsReserve() {
		return rule.Limit.Backlog(&s.State, now)
	}
	return 0
}

// CountOwn adds n hits, which may be negative, to the own total of a bucket that has just changed by them. It reports
// whether memory has room.
func (p *Links) CountOwn(bucket rules.Hash, now, n int64) bool {
	s, rule := p.table.Get(bucket)
	own := record.OwnOf(p.table, bucket, 0)
	if lost := p.table.Cold().Since; lost != 0 {
		own.RetireBefore(lost, now)
	}
	room := own.Add(rule.Domain, now, max(s.Drained(), now), n)
	if room {
		p.markUnsent(bucket)
	}
	return room
}

// OwnHits returns the hits of this region's totals of a bucket.
func (p *Links) OwnHits(bucket rules.Hash, now int64) (hits int64) {
	for place := range uint64(record.OwnPlaces) {
		own := record.OwnOf(p.table, bucket, place)
		if total, ok := own.Total(now); ok {
			hits += total.Hits
		}
	}
	return max(hits, 0)
}

// takeTotal charges a bucket with the change of a region's total, and reports whether memory has room. old says that the
// change may have built up over a long time.
func (p *Links) takeTotal(l *link, st *foreignState, from RegionID, now int64, old bool) bool {
	t, bucket, rule, total := p.table, st.Name, st.Rule, st.total
	seen := record.SeenOf(t, bucket, uint64(from), total.Began)
	if t.HoldsOther(bucket, rule.Hash) || seen.Taken() {
		return true
	}
	room := t.Ensure(bucket, rule, now) && seen.Open(rule.Domain, now)
	_, has := t.Get(bucket)
	if !room || has == nil { // a full table frees an unused bucket to make room for its record
		return false
	}
	hits, busy, known := seen.Previous() // the bucket was not empty before busy
	if !known {
		busy, old = total.Began, old || total.Last-total.Began > timely
	}
	// The sender may still have the old numbers, which must not use up the conversion to the new ones.
	if has.Version < rule.AfreshSince || has.Version < rule.Version && has.Limit != rule.Limit {
		t.Adopt(bucket, rule, now)
	}
	if known && total.Began < l.lost { // if it has fallen, the region has not refunded those hits, but lost them
		total.Hits = max(total.Hits, seen.Known())
	}
	n, charged := total.Hits-hits, int64(0)
	t.Change(bucket, func(s *slots.Slot, has *rules.Rule) bool {
		s.Last = max(s.Last, now)
		before := has.Limit.Backlog(&s.State, s.Last)
		chargeTotal(total, &has.Limit, s, n, busy, old)
		charged = has.Limit.Backlog(&s.State, s.Last) - before
		return true
	})
	seen.Update(total, max(n-charged, 0), now)
	return true
}

// chargeTotal adds n hits of a total to a bucket, which was not empty before busy.
func chargeTotal(t record.Total, l *limit.Limit, s *slots.Slot, n, busy int64, old bool) {
	switch now := s.Last; {
	case n <= 0:
		l.GiveBack(&s.State, nil, now, -n)
	case old || now-t.Last > cutDelay:
		l.AddLate(&s.State, now, n, busy, t.Drained, false)
	case now-t.Last > timely:
		l.AddLate(&s.State, now, n, max(busy, t.Last), t.Drained, true)
	default:
		l.Report(&s.State, nil, min(t.Last, now), n)
	}
}
