package sim

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/watch/oracle"
)

// clockSlack is more than the clocks of two nodes differ by in a world without drift, in nanoseconds.
const clockSlack = int64(25 * time.Millisecond)

// largeLimit is a count at which a sliding window lets hits share a cell.
const largeLimit = 300

// A sliding is a key with a short sliding window.
type sliding struct {
	charge bucket.Charge
	next   schedule
	hits   []hit // of the last two periods
	// offered has the hits of the last two periods that may have been taken, whatever their verdicts were.
	offered []hit
}

// A schedule returns the hits of a caller's present check, and the time until its next one.
type schedule func(w *world, limit int64) (hits int64, pause time.Duration)

// steady asks for more than the limit.
func steady(w *world, limit int64) (hits int64, pause time.Duration) {
	return 1 + w.rand.Int64N(1+limit/100), w.between(0, 30*time.Millisecond)
}

// scheduleOf returns the schedule of one of the oracle's callers.
func scheduleOf(c *oracle.Caller) schedule {
	return func(w *world, limit int64) (hits int64, pause time.Duration) {
		l := oracle.Limit{Count: limit, Period: windowLength}
		_, hits = c.Next(l, max(w.now-1, 0))
		pause, _ = c.Next(l, w.now)
		return hits, pause
	}
}

// A hit was admitted at some virtual time between from and to, by any node's clock.
type hit struct {
	from, to int64
	n        int64
	known    int64 // virtual time from which its owner counts it; 0 = not yet
}

func newSliding(w *world, limit int64, next schedule) *sliding {
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.SlidingWindow, Count: limit, Period: windowLength}, Version: 1, FailMode: bucket.FailLocal}
	return &sliding{charge: bucket.Charge{Hash: bucket.Hash{Hi: w.rand.Uint64(), Lo: w.rand.Uint64()}, Rule: rule}, next: next}
}

// used returns how many of some earlier hits certainly lie within one period with last, and last itself.
func (k *sliding) used(last hit, counts func(hit) bool) int {
	used := int(last.n)
	for _, h := range k.hits {
		if h.from >= last.to-int64(windowLength) && h.to <= last.to && counts(h) {
			used += int(h.n)
		}
	}
	return used
}

// mayBeUsed returns how many of the offered hits may have counted when a check was decided that was sent at asked.
func (k *sliding) mayBeUsed(asked int64) (used int64) {
	for _, h := range k.offered {
		if h.to > asked-clockSlack-int64(windowLength) {
			used += h.n
		}
	}
	return used
}

// slide sends the next check of a sliding key, and judges its verdict. All deciders together keep to the
// ceiling, and a full owner admits nothing beyond the limit once the hits on rights are delivered. It denies no caller
// who stays 1 % below the limit.
func (s *windows) slide(w *world, k *sliding) {
	if w.load.stopped {
		return
	}
	charge, pause := k.charge, time.Duration(0)
	charge.Hits, pause = k.next(w, charge.Rule.Limit.Count)
	w.after(pause, func() { s.slide(w, k) })
	n, asked := w.pick(), w.now
	if n.dead || n.closing || n.view.Self < 0 {
		return
	}
	old := func(h hit) bool { return h.to < asked-int64(2*windowLength) }
	k.hits, k.offered = slices.DeleteFunc(k.hits, old), slices.DeleteFunc(k.offered, old)
	k.offered = append(k.offered, hit{to: asked + clockSlack, n: charge.Hits})
	unknown := func(h hit) bool { return h.known == 0 }
	if s.healed != 0 && slices.ContainsFunc(k.hits, unknown) && w.delivered() {
		for i := range k.hits {
			if unknown(k.hits[i]) {
				k.hits[i].known = asked
			}
		}
	}
	b := batchOf(charge)
	n.decide(b, new(caller), func(int) {
		if !b.Items[0].Allowed {
			exact := b.Items[0].Err == nil && b.Statuses[0].Degraded == 0 && !b.Statuses[0].Cold && s.cut == 0
			if used := k.mayBeUsed(asked); exact && 100*used <= 99*charge.Rule.Limit.Count {
				w.fail("a sliding window of %d denied a caller who had sent %d", charge.Rule.Limit.Count, used)
			}
			return
		}
		last, limit := hit{from: asked - clockSlack, to: w.now + clockSlack, n: charge.Hits}, int(k.charge.Rule.Limit.Count)
		if used := k.used(last, func(h hit) bool { return h.to-clockSlack <= asked }); used > s.ceiling(w, limit) {
			w.fail("a sliding window of %d admitted %d", limit, used)
		}
		if b.Statuses[0].Degraded == 0 {
			if used := k.used(last, func(h hit) bool { return h.known != 0 && h.known <= asked }); used > limit {
				w.fail("the owner of a sliding window of %d admitted a hit although it knew of %d", limit, used-int(last.n))
			}
			last.known = w.now
		}
		k.hits = append(k.hits, last)
	})
}
