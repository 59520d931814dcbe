package shortcut

// This file keeps the keys of open limits denied that their owners have denied for long, such as used-up quotas. Only the
// owner may admit such a key before its retry time, since a node without the count would give it the whole limit again.

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// A restriction is a charge that only its owner may admit until a time.
type restriction struct {
	item, charge int32 // places in the batch
	until        int64
}

// restrict leaves the exhausted charges of the items at some places of a batch to their owners. The caller passes the
// result to denyRestricted.
func (s *Shortcuts) restrict(now int64, b *charge.Batch, places []int32) (restricted []restriction) {
	if s.denials.IsEmpty() {
		return nil
	}
	for _, i := range places {
		for j := b.Items[i].First; j < b.Items[i].End; j++ {
			c := &b.Charges[j]
			if known := s.denials.Find(now, c, b.Items[i].Peek); known != nil && known.Exhausted && !c.OwnerOnly {
				c.OwnerOnly = true
				restricted = append(restricted, restriction{item: i, charge: j, until: known.Until})
			}
		}
	}
	return restricted
}

// denyRestricted gives the restricted charges that no owner has decided their remembered denials.
func (s *Shortcuts) denyRestricted(now int64, b *charge.Batch, restricted []restriction) {
	for _, r := range restricted {
		it, c, status := &b.Items[r.item], &b.Charges[r.charge], &b.Statuses[r.charge]
		c.OwnerOnly = false // the limiter uses the memory of charges again
		if it.Err != nil || status.Degraded != bucket.Closed {
			continue
		}
		left := max(time.Duration(r.until-now).Truncate(time.Microsecond), 0) + time.Microsecond
		status.Degraded, status.RetryAfter, status.Reset = bucket.OwnRight, left, left
		if c.Day != 0 && !it.Peek { // the ledger counts denials too
			s.overlay.Defer(now, c, 0, 1)
		}
	}
}

// recordOwn is record for the items that this node has decided as their owner, which it may not stay. others are the places
// of the items that it has not decided, in rising order. An allowed item costs a look into the table only if a fallback reads it.
func (s *Shortcuts) recordOwn(now int64, b *charge.Batch, others []int32) {
	for i := range b.Items {
		if len(others) > 0 && int(others[0]) == i {
			others = others[1:]
		} else if !b.Items[i].Allowed || s.denials.KeepsAll {
			s.record(now, b, &b.Items[i])
		}
	}
}

// record remembers the denials in the statuses of an item, and forgets those that they end.
func (s *Shortcuts) record(now int64, b *charge.Batch, it *charge.Item) {
	if it.Err != nil || (it.Allowed && s.denials.IsEmpty()) {
		return
	}
	for j := it.First; j < it.End; j++ {
		s.denials.Record(now, &b.Charges[j], &b.Statuses[j], it.Peek)
	}
}
