package sim

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
)

// clockSlack is more than the clocks of two nodes differ by in a world without drift, in nanoseconds.
const clockSlack = int64(25 * time.Millisecond)

// A sliding is a key with a short sliding window.
type sliding struct {
	charge bucket.Charge
	hits   []hit // of the last two window lengths
}

// A hit was admitted at some virtual time between from and to, by any node's clock.
type hit struct {
	from, to int64
	known    int64 // virtual time from which its owner counts it; 0 = not yet
}

func newSliding(w *world, limit int64) *sliding {
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.SlidingWindow, Count: limit, Period: windowLength}, Version: 1, FailMode: bucket.FailLocal}
	return &sliding{charge: bucket.Charge{Hash: bucket.Hash{Hi: w.rand.Uint64(), Lo: w.rand.Uint64()}, Rule: rule, Hits: 1}}
}

// used returns the least that some earlier hits and last counted for when last was admitted.
func (k *sliding) used(last hit, counts func(hit) bool) int {
	const length = int64(windowLength)
	limit, began := k.charge.Rule.Limit.Count, last.to-last.to%length
	within := func(from, to int64) (n int64) {
		for _, h := range k.hits {
			if h.from >= from && h.to <= to && counts(h) {
				n++
			}
		}
		return n
	}
	switch {
	case limit < tightLimit:
		return 1 + int(within(last.to-length, last.to))
	case last.from < began: // its window is not known
		return 1
	}
	return 1 + int(within(began, last.to)+min(within(began-length, began), limit)*(began+length-last.to)/length)
}

// slide sends the next check of a sliding key, and judges its verdict. All deciders together keep to the
// ceiling, and a full owner admits nothing beyond the limit once the hits on rights are delivered.
func (s *windows) slide(w *world, k *sliding) {
	if w.load.stopped {
		return
	}
	w.after(w.between(0, 30*time.Millisecond), func() { s.slide(w, k) })
	n, asked := w.pick(), w.now
	if n.dead || n.closing || n.view.Self < 0 {
		return
	}
	k.hits = slices.DeleteFunc(k.hits, func(h hit) bool { return h.to < asked-int64(2*windowLength) })
	unknown := func(h hit) bool { return h.known == 0 }
	if s.healed != 0 && slices.ContainsFunc(k.hits, unknown) && w.delivered() {
		for i := range k.hits {
			if unknown(k.hits[i]) {
				k.hits[i].known = asked
			}
		}
	}
	b := batchOf(k.charge)
	n.decide(b, new(caller), func(int) {
		if !b.Items[0].Allowed {
			return
		}
		last, limit := hit{from: asked - clockSlack, to: w.now + clockSlack}, int(k.charge.Rule.Limit.Count)
		if used := k.used(last, func(h hit) bool { return h.to-clockSlack <= asked }); used > s.ceiling(w, limit) {
			w.fail("a sliding window of %d admitted %d", limit, used)
		}
		if b.Statuses[0].Degraded == 0 {
			if used := k.used(last, func(h hit) bool { return h.known != 0 && h.known <= asked }); used > limit {
				w.fail("the owner of a sliding window of %d admitted a hit although it knew of %d", limit, used-1)
			}
			last.known = w.now
		}
		k.hits = append(k.hits, last)
	})
}
