// Package tap shows the batches that the limiter has decided to the parts of watching.
//
// A [Tap] holds watching to a budget of checks a second: beyond it, watchers get a sample and its weight.
// It starts no goroutine, takes its time from the batches, and allocates nothing once it is warm.
package tap

import (
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch/label"
)

// A Watcher is shown every batch, under the rules of a [limiter.Observer].
type Watcher interface {
	Watch(v *View)
}

// A Tap is a [limiter.Observer] that passes batches on to watchers. It is safe for concurrent use.
type Tap struct {
	rate     int64
	watchers []Watcher
	views    sync.Pool

	second atomic.Int64 // that seen counts, since the Unix epoch
	seen   atomic.Int64 // checks in it
	before atomic.Int64 // checks in the second before it
}

var _ limiter.Observer = (*Tap)(nil)

// New returns a Tap whose samples have all checks up to rate a second.
func New(rate int, names *label.Namer, watchers ...Watcher) *Tap {
	t := &Tap{rate: int64(max(rate, 1)), watchers: watchers}
	t.views.New = func() any { return &View{check: Check{names: names}} }
	return t
}

// Observe implements [limiter.Observer].
func (t *Tap) Observe(b *limiter.Batch, call limiter.Call) {
	v := t.views.Get().(*View)
	v.Batch, v.Call = b, call
	checks := 0
	for _, run := range v.Runs() {
		if Counts(run.Request) {
			checks += run.Len()
		}
	}
	v.Weight = t.weight(b.At, checks)
	v.draw()
	for _, w := range t.watchers {
		w.Watch(v)
	}
	v.Batch, v.Call = nil, limiter.Call{}
	v.check.drop()
	v.dropRuns()
	t.views.Put(v)
}

// weight counts n checks, and returns for how many checks each one of their sample stands. In the first
// second of a burst the weight rises with the count, so k times the rate costs up to 1 + ln k budgets.
func (t *Tap) weight(now int64, n int) int {
	second := now / int64(time.Second)
	if old := t.second.Load(); second > old && t.second.CompareAndSwap(old, second) {
		seen := t.seen.Swap(0)
		if second > old+1 {
			seen = 0
		}
		t.before.Store(seen)
	}
	load := max(t.seen.Add(int64(n)), t.before.Load())
	if load <= t.rate {
		return 1
	}
	times := int((load + t.rate - 1) / t.rate)
	return times + max(times-busy, 0)
}

// busy is how many times its budget a node must get for the sample to shrink toward half of the budget. Such a node
// has no processor time to spare, and still looks at enough checks.
const busy = 4

// A View is one batch. It is valid until Watch returns.
type View struct {
	Batch *limiter.Batch
	limiter.Call
	// Weight is for how many checks each one of the sample stands: 1 within the budget.
	Weight int
	// Stripe is a number that watchers keep from batch to batch. A View mostly stays on one processor.
	Stripe uint32

	drawn []int32 // the places of the sample, if Weight is above 1
	runs  []Run   // empty until Runs is called
	check Check
}

// Counts reports whether a request is a check: not a peek, a report or a refund.
func Counts(r *limiter.Request) bool { return !r.Peek && r.Intent == bucket.Ask }

// Sample returns the checks that the budget allows to look at. Each check of the batch is among them with a
// probability of 1/Weight, whatever the others are, and all watchers get the same ones.
func (v *View) Sample() iter.Seq[*Check] {
	return func(yield func(*Check) bool) {
		n := len(v.Batch.Verdicts)
		if v.Weight > 1 {
			n = len(v.drawn)
		}
		for i := range n {
			if v.Weight > 1 {
				i = int(v.drawn[i])
			}
			if Counts(&v.Batch.Requests[i]) && !yield(v.At(i)) {
				return
			}
		}
	}
}

// Skipped reports whether the budget has left the whole batch out of the sample.
func (v *View) Skipped() bool { return v.Weight > 1 && len(v.drawn) == 0 }

// draw chooses the sample. A fixed stride would take all or none of a key that a client sends at every
// second place, so the gaps are geometric, which is as if each place were drawn by itself.
func (v *View) draw() {
	v.drawn = v.drawn[:0]
	if v.Weight == 1 {
		return
	}
	v.drawn = slices.Grow(v.drawn, len(v.Batch.Verdicts))
	mean := -1 / math.Log1p(-1/float64(v.Weight))
	gap := func() float64 { return math.Floor(rand.ExpFloat64() * mean) }
	for i := gap(); i < float64(len(v.Batch.Verdicts)); i += 1 + gap() {
		v.drawn = append(v.drawn, int32(i))
	}
}

// At returns the check of the i-th verdict. It is valid until the next one is asked for.
func (v *View) At(i int) *Check {
	c := &v.check
	c.Request, c.Verdict, c.view, c.loaded = &v.Batch.Requests[i], &v.Batch.Verdicts[i], v, false
	return c
}
