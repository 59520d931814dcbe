package shortcut

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/ring"
)

const (
	denialSlots = 4096
	// hotCount is how often an item must be denied within charge.RepeatTime before its denial is repeated.
	hotCount = 8
	// maxRepeated is the most charges of an item whose denial is repeated.
	maxRepeated = 16
)

// hotDenials answers items that their owners have just denied many times, so that a flood on one key does not reach
// its owner. It never allows an item. Other hits can only make a bucket fuller, so a denial stays true until its
// retry time, unless hits are given back. The zero value is ready, and is safe for concurrent use.
type hotDenials struct {
	slots [denialSlots]denialSlot
	// refunds counts the calls that have given hits back through this node. freed has the last one's number for each partition.
	refunds  atomic.Int64
	freed    [bucket.Partitions]atomic.Int64
	lastKept atomic.Int64 // is when the owners were asked for the newest denial
	repeated atomic.Int64
}

// A denialSlot belongs to the item that was denied last among those that hash to it.
type denialSlot struct {
	denial atomic.Pointer[hotDenial]

	mu    sync.Mutex // guards the rest
	item  uint64     // is the item's fingerprint
	since time.Duration
	count int // is how often it was denied since then
}

// A reading is the state of the node at one moment of a check.
type reading struct {
	mono  time.Duration // since the process began
	now   int64         // by the clock of limits, which may jump ahead
	epoch ring.Epoch
	// refunds is the value of hotDenials.refunds.
	refunds int64
}

// A hotDenial is an answer of owners. Only renewing changes once it is stored.
type hotDenial struct {
	charges  []bucket.Charge
	statuses []bucket.Status
	asked    reading
	answered int64         // is the time from which the statuses count, by the clock of limits
	holds    time.Duration // counts from asked
	renewing atomic.Bool   // is set once an item was sent to the owners to renew it
}

func fingerprint(charges []bucket.Charge) (sum uint64) {
	for i := range charges {
		sum = 31*sum + charges[i].Bucket().Lo + uint64(charges[i].Hits)
	}
	return sum
}

// askTheSame reports whether the charges of two checks differ only in what identifies the checks.
func askTheSame(charges, others []bucket.Charge) bool {
	return slices.EqualFunc(charges, others, func(a, b bucket.Charge) bool {
		a.CheckID, a.CheckAge, a.CheckDigest = b.CheckID, b.CheckAge, b.CheckDigest
		return a == b
	})
}

// void ends the denials of the partitions in which charges may have made room.
func (d *hotDenials) void(charges []bucket.Charge) {
	number := d.refunds.Add(1)
	for i := range charges {
		freed := &d.freed[charges[i].Hash.Partition()]
		for old := freed.Load(); old < number && !freed.CompareAndSwap(old, number); {
			old = freed.Load()
		}
	}
}

// repeat denies those items at some places of a batch for which it has a denial, and returns the other places.
func (d *hotDenials) repeat(at reading, b *charge.Batch, places []int32) []int32 {
	if at.mono-time.Duration(d.lastKept.Load()) >= charge.RepeatTime {
		return places
	}
	rest := places[:0]
	for _, i := range places {
		it := &b.Items[i]
		charges := b.Charges[it.First:it.End]
		isRepeat := len(charges) > 0 && charges[0].CheckAge != 0 // the owner may have allowed its first attempt
		known := d.slots[fingerprint(charges)%denialSlots].denial.Load()
		if known == nil || it.Peek || isRepeat || !d.answers(known, at, charges) {
			rest = append(rest, i)
			continue
		}
		it.Allowed, it.Forwarded, it.Repeated = false, false, true
		passed := time.Duration(max(at.now-known.answered, 0)).Truncate(time.Microsecond)
		for j, s := range known.statuses {
			b.Statuses[int(it.First)+j] = countDown(s, passed)
		}
	}
	d.repeated.Add(int64(len(places) - len(rest)))
	return rest
}

func countDown(s bucket.Status, passed time.Duration) bucket.Status {
	for _, left := range [...]*time.Duration{&s.Reset, &s.RetryAfter} {
		if *left > 0 { // Never is negative
			*left = max(*left-passed, 0)
		}
	}
	return s
}

// answers reports whether a denial is the answer to charges now. Rules are compared by address, so a change of policy
// ends it. One item goes to the owners after half of charge.RepeatTime; otherwise all would go there when the denial ends.
func (d *hotDenials) answers(known *hotDenial, at reading, charges []bucket.Charge) bool {
	age := max(at.mono-known.asked.mono, time.Duration(at.now-known.asked.now))
	if age >= known.holds || at.epoch != known.asked.epoch || !askTheSame(charges, known.charges) {
		return false
	}
	for i := range charges {
		if d.freed[charges[i].Hash.Partition()].Load() > known.asked.refunds {
			return false
		}
	}
	return age < charge.RepeatTime/2 || known.renewing.Load() || known.renewing.Swap(true)
}

// record counts the denials among the decided items at some places of a batch, and keeps those that are hot.
func (d *hotDenials) record(asked reading, answered int64, b *charge.Batch, places []int32) {
	for _, i := range places {
		it := &b.Items[i]
		if it.Allowed || it.Peek || it.Err != nil || !it.Forwarded || it.End-it.First > maxRepeated {
			continue
		}
		charges, statuses := b.Charges[it.First:it.End], b.Statuses[it.First:it.End]
		item := fingerprint(charges)
		slot := &d.slots[item%denialSlots]
		old := slot.denial.Load()
		if old != nil && old.asked.mono >= asked.mono {
			continue
		}
		renews := old != nil && old.renewing.Load() && asked.mono-old.asked.mono < charge.RepeatTime && askTheSame(charges, old.charges)
		if !renews && !slot.countDenial(item, asked.mono) {
			continue
		}
		if holds := denialHolds(answered, charges, statuses); holds > 0 {
			slot.denial.Store(&hotDenial{
				charges: slices.Clone(charges), statuses: slices.Clone(statuses), asked: asked, answered: answered, holds: holds,
			})
			d.lastKept.Store(int64(asked.mono))
		}
	}
}

// countDenial counts a denial of an item, and reports whether the item is hot.
func (s *denialSlot) countDenial(item uint64, now time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.item != item || now-s.since >= charge.RepeatTime {
		s.item, s.since, s.count = item, now, 0
	}
	s.count++
	return s.count >= hotCount
}

// denialHolds returns for how long the owners would deny charges in the same way without changing a bucket. It
// returns 0 or less if that is not certain.
func denialHolds(now int64, charges []bucket.Charge, statuses []bucket.Status) time.Duration {
	holds, denied := charge.RepeatTime, false
	for i := range charges {
		c, s, l := &charges[i], &statuses[i], &charges[i].Rule.Limit
		booked := c.Day != 0 && !s.Allowed // the owner books each denial
		if booked || s.Degraded != 0 || s.Cold || !c.Traits().Within(bucket.RepeatTraits) {
			return 0
		}
		// A denial starts a block unless one is running. Only a block that outlasts the window shows in the retry time.
		blocked := s.RetryAfter > 0 && s.RetryAfter <= l.Block && l.Block >= 2*l.Window(now)
		if l.Block > 0 && !blocked {
			return 0
		}
		if !s.Allowed && s.RetryAfter != bucket.Never {
			holds = min(holds, s.RetryAfter-time.Microsecond) // it was rounded up
		}
		denied = denied || !s.Allowed && !c.Shadow
	}
	if !denied || mayBeAskedAgain(charges, statuses) {
		return 0
	}
	return holds
}

// mayBeAskedAgain reports whether only charges that must leave a part free were refused, while another token bucket had
// room. The limiter may then let the request use the reserve of a cap, so that room must be true now.
func mayBeAskedAgain(charges []bucket.Charge, statuses []bucket.Status) (hadRoom bool) {
	for i := range charges {
		switch c := &charges[i]; {
		case c.Shadow || c.Leave != 0:
		case !statuses[i].Allowed:
			return false
		case c.Rule.Limit.Algorithm == bucket.TokenBucket:
			hadRoom = true
		}
	}
	return hadRoom
}
