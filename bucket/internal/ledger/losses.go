package ledger

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
)

// A Loss is a span of time of which the ledger may lack hits, in nanoseconds since the Unix epoch.
type Loss struct{ From, To int64 }

const (
	// tenureBeat is how often an owner records that it still writes a partition.
	tenureBeat = int64(time.Minute)
	// lossMargin allows for the clocks of asked nodes, which date the charges.
	lossMargin = int64(5 * time.Second)
)

// renewTenure records that this owner writes the partition now.
func (b *Books) renewTenure(now int64) {
	tenure := record.TenureOf(b.table, b.tenure)
	if b.tenure == 0 {
		tenure = record.TenureOf(b.table, max(now, 1))
		for tenure.Exists() {
			tenure = record.TenureOf(b.table, tenure.Began()+1)
		}
		b.tenure = tenure.Began()
	}
	b.require(tenure.Beat(now, tenureBeat))
}

// HasTenure reports whether this owner has begun to write the ledger.
func (b *Books) HasTenure() bool { return b.tenure != 0 }

// HandOver records that the next owner gets every change. No booking may follow.
func (b *Books) HandOver() {
	if b.tenure != 0 && !b.dropped {
		tenure := record.TenureOf(b.table, b.tenure)
		tenure.Close()
	}
}

// Leave forgets what this owner knows apart from the records. Its tenure stays open unless HandOver has closed it.
func (b *Books) Leave() { b.owner = owner{} }

// Merged tells the ledger that a copy has brought records, among which may be open tenures and notices.
func (b *Books) Merged() { b.examined, b.notified = false, false }

// Tend keeps the records by which a later owner can tell whether it lacks hits, and records the losses of earlier
// owners.
func (b *Books) Tend(now int64) {
	b.renewTenure(now)
	if b.dropped {
		b.dropped = !b.recordLoss(now-tenureBeat, now)
	}
	endMayCome := b.table.AwaitsCopy() && now-b.tenure < int64(time.Hour) // a copy may close a tenure
	if b.examined || endMayCome {
		return
	}
	var open []record.Tenure
	from := now
	for r := range record.All(b.table, now) {
		if tenure, ok := b.openTenure(r); ok {
			open, from = append(open, tenure), min(from, tenure.LastBeat()-lossMargin)
		}
	}
	b.examined = len(open) == 0 || b.recordLoss(from, now)
	if b.examined {
		for _, tenure := range open {
			tenure.Close()
		}
	}
}

// Lost records that another node had no room for some bookings since a time.
func (b *Books) Lost(since, now int64) { b.recordLoss(min(since, now)-lossMargin, now) }

// recordLoss reports whether memory has room for a loss that ends now.
func (b *Books) recordLoss(from, now int64) bool {
	loss := record.LossOf(b.table, now)
	return b.require(loss.Extend(from, now))
}

// openTenure reports whether a record is the open tenure of another owner.
func (b *Books) openTenure(r record.Any) (record.Tenure, bool) {
	tenure, ok := r.Tenure()
	return tenure, ok && !tenure.Closed() && tenure.Began() != b.tenure
}

// lossOf returns the loss that a record stands for: a recorded one, or the open tenure of another owner.
func (b *Books) lossOf(r record.Any, now int64) (Loss, bool) {
	if loss, ok := r.Loss(); ok {
		from, to := loss.Span()
		return Loss{from, to + lossMargin}, true
	}
	if tenure, ok := b.openTenure(r); ok {
		return Loss{tenure.LastBeat() - lossMargin, now}, true
	}
	return Loss{}, false
}

// unrecordedLosses returns the losses that no record tells of.
func (b *Books) unrecordedLosses(now int64) (losses []Loss) {
	if lost := b.table.Cold().Lost(); lost != 0 {
		losses = append(losses, Loss{To: lost})
	}
	if b.dropped {
		losses = append(losses, Loss{now - tenureBeat, now})
	}
	return losses
}
