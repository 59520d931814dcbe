package overlay_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/cluster/internal/overlay"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

var (
	noon       = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC).UnixNano()
	algorithms = []bucket.Algorithm{bucket.TokenBucket, bucket.LeakyBucket, bucket.FixedWindow, bucket.SlidingWindow, bucket.SlidingLog, bucket.Concurrency}
)

// ruleOf returns a rule that admits most hits in a period.
func ruleOf(a bucket.Algorithm, most int64, period time.Duration) *bucket.Rule {
	l := bucket.Limit{Algorithm: a, Count: most, Period: period, MaxWait: -1}
	switch a {
	case bucket.TokenBucket, bucket.LeakyBucket:
		l.Burst = most
	case bucket.Concurrency:
		l.Period, l.TTL = 0, period
	}
	return &bucket.Rule{Limit: l, Hash: bucket.Hash{Hi: 1, Lo: 1}, Version: 1, FailMode: bucket.FailLocal}
}

func newStore() *bucket.Store { return bucket.NewStore(bucket.Config{Memory: 64 << 20}) }

// hits returns a charge of a key in partition 0.
func hits(r *bucket.Rule, n int64) *bucket.Charge { return &bucket.Charge{Rule: r, Hits: n} }

func take(s *bucket.Store, now int64, c *bucket.Charge) bucket.Status {
	var status [1]bucket.Status
	s.Take(now, []bucket.Charge{*c}, status[:])
	return status[0]
}

func onRight(o *overlay.Overlay, now int64, c *bucket.Charge, right int64) (status bucket.Status) {
	o.Charge(&status, now, c, right, true)
	return status
}

// deliver heals partition 0 of an owner with all that an overlay has.
func deliver(t testing.TB, o *overlay.Overlay, owner *bucket.Store, now int64) {
	t.Helper()
	if dropped, err := owner.Heal(now, "n2#1", now, &bucket.Chunk{Number: 1, Tallies: o.Close(now, 0)}); dropped != 0 || err != nil {
		t.Fatalf("%d tallies dropped: %v", dropped, err)
	}
}

// each runs a test for a limit of 100 an hour of every algorithm, with an owner and a node without a copy.
func each(t *testing.T, test func(t *testing.T, r *bucket.Rule, owner *bucket.Store, o *overlay.Overlay)) {
	for _, a := range algorithms {
		t.Run(a.String(), func(t *testing.T) {
			test(t, ruleOf(a, 100, time.Hour), newStore(), overlay.New(newStore(), 1<<20))
		})
	}
}

func wantRemaining(t *testing.T, what string, got bucket.Status, want int64) {
	t.Helper()
	if got.Remaining != want {
		t.Errorf("%s: %+v, want %d remaining", what, got, want)
	}
}

func TestRightsGetTheirFractionOfWhatIsLeft(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, copied *bucket.Store, _ *overlay.Overlay) {
		take(copied, noon, hits(r, 50))
		copied.SetState(0, bucket.Shadow)
		_, before := copied.Digest(0, noon)
		o := overlay.New(copied, 1<<20)
		if got := onRight(o, noon, hits(r, 5), 40); !got.Allowed || got.Limit != 100 || got.Remaining != 15 {
			t.Errorf("5 hits on a right of 40: %+v, want 15 of 100 left", got)
		}
		for n, never := range map[int64]bool{16: false, 41: false, 51: false, 101: true} {
			if got := onRight(o, noon, hits(r, n), 40); got.Allowed || (got.RetryAfter == bucket.Never) != never || got.RetryAfter == 0 {
				t.Errorf("%d hits: %+v, want a refusal; never: %t", n, got, never)
			}
		}
		for n, want := range map[int64]bucket.Degraded{1: bucket.Closed, 51: 0} {
			if got := onRight(o, noon, hits(r, n), 0); got.Allowed || got.Degraded != want {
				t.Errorf("%d hits without a right: %+v, want a refusal for reason %d", n, got, want)
			}
		}
		edited := ruleOf(r.Limit.Algorithm, 200, time.Hour)
		edited.Version = 2
		wantRemaining(t, "under a doubled limit", onRight(overlay.New(copied, 1<<20), noon, hits(edited, 0), 80), 60)
		if _, after := copied.Digest(0, noon); after != before {
			t.Error("the copy was written")
		}
	})
}

// A node whose checks do not reach the owner, while its chunks do, must not get its right again and again.
func TestDeliveredHitsStaySpent(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, owner *bucket.Store, o *overlay.Overlay) {
		onRight(o, noon, hits(r, 20), 20)
		deliver(t, o, owner, noon)
		o.Sweep(noon, 0)
		if got := onRight(o, noon, hits(r, 1), 20); got.Allowed || o.Close(noon, 0) != nil {
			t.Errorf("after the delivery: %+v, or the hits are closed again", got)
		}
		if o.Sweep(noon+int64(2*time.Hour), 0); o.Usage() != (overlay.Usage{}) {
			t.Errorf("two hours later the overlay holds %+v", o.Usage())
		}
	})
}

func TestRefundsDoNotReachTheOwner(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, owner *bucket.Store, o *overlay.Overlay) {
		kept, refunded := onRight(o, noon, hits(r, 3), 20), onRight(o, noon, hits(r, 4), 20)
		if !o.Refund(noon, hits(r, 4), refunded.Receipt) {
			t.Error("nothing was given back")
		}
		wantRemaining(t, "the right", onRight(o, noon, hits(r, 0), 20), 17)
		deliver(t, o, owner, noon)
		wantRemaining(t, "the owner", take(owner, noon, hits(r, 0)), 97)
		if o.Refund(noon, hits(r, 3), kept.Receipt) {
			t.Error("hits that the owner counts are reported as given back")
		}
		if n, _ := owner.Release(noon, hits(r, 0), kept.Receipt); (n == 3) != (r.Limit.Algorithm == bucket.Concurrency) {
			t.Errorf("the owner released %d permits", n)
		}
	})
}

func TestDebtReachesTheOwner(t *testing.T) {
	for _, a := range algorithms[:5] {
		r, owner, twin, o := ruleOf(a, 100, time.Hour), newStore(), newStore(), overlay.New(newStore(), 1<<20)
		for _, c := range []*bucket.Charge{{Rule: r, Hits: 160, Intent: bucket.Report}, {Rule: r, Hits: 10, Intent: bucket.Return}} {
			if take(twin, noon, c); !onRight(o, noon, c, 20).Allowed {
				t.Errorf("%v: %+v is denied", a, c)
			}
		}
		deliver(t, o, owner, noon)
		if got, want := take(owner, noon, hits(r, 0)), take(twin, noon, hits(r, 0)); got != want || got.Allowed {
			t.Errorf("%v: %+v, want the debt of an owner that was asked itself, %+v", a, got, want)
		}
	}
}

func TestEditKeepsUnsentHits(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, owner *bucket.Store, o *overlay.Overlay) {
		edited := ruleOf(r.Limit.Algorithm, 200, time.Hour)
		shut := ruleOf(r.Limit.Algorithm, 0, time.Hour)
		shut.Version, edited.Version = 2, 3
		onRight(o, noon, hits(r, 10), 20)
		onRight(o, noon, hits(shut, 1), 0)
		wantRemaining(t, "the right", onRight(o, noon, hits(edited, 1), 40), 29)
		deliver(t, o, owner, noon)
		wantRemaining(t, "the owner", take(owner, noon, hits(edited, 0)), 189)
	})
}

func TestAnotherAlgorithmKeepsWhatIsLeftOfARight(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, base *bucket.Store, _ *overlay.Overlay) {
		for _, a := range algorithms {
			o, edited := overlay.New(base, 1<<20), ruleOf(a, 100, time.Hour)
			edited.Version = 2
			onRight(o, noon, hits(r, 5), 20)
			wantRemaining(t, a.String(), onRight(o, noon, hits(edited, 0), 20), 15)
		}
	})
}

func TestScaledLimitOnRights(t *testing.T) {
	r, store := ruleOf(bucket.TokenBucket, 100, time.Second), newStore()
	r.Signal = 1
	store.SetFactors(map[bucket.Signal]bucket.Factor{1: 4 * bucket.Unscaled})
	o, now := overlay.New(store, 1<<20), noon
	for range 60 {
		if now += int64(time.Second); !onRight(o, now, hits(r, 200), 50).Allowed {
			t.Fatal("half of four times the limit is refused")
		}
	}
	deliver(t, o, store, now)
	wantRemaining(t, "the owner", take(store, now, hits(r, 0)), 200)
	store.SetFactors(map[bucket.Signal]bucket.Factor{1: bucket.Unscaled / 2})
	if got := onRight(o, now, hits(r, 60), 50); got.RetryAfter <= 0 {
		t.Errorf("hits that fit the limit as written: %+v, want a time to retry", got)
	}
}

func TestLogInTheDeepestDebtIsDelivered(t *testing.T) {
	r, o := ruleOf(bucket.SlidingLog, 100, time.Hour), overlay.New(newStore(), 1<<20)
	for i := range int64(2) {
		onRight(o, noon+i, &bucket.Charge{Rule: r, Hits: 1 << 60, Intent: bucket.Report}, 20)
	}
	deliver(t, o, newStore(), noon+2)
}

func TestResetVoidsEarlierHits(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, owner *bucket.Store, _ *overlay.Overlay) {
		o := overlay.New(owner, 1<<20)
		take(owner, noon, hits(r, 1))
		onRight(o, noon, hits(r, 10), 20)
		owner.Reset(noon, hits(r, 0))
		deliver(t, o, owner, noon)
		wantRemaining(t, "the owner", take(owner, noon, hits(r, 0)), 100)
		wantRemaining(t, "the right", onRight(o, noon, hits(r, 0), 20), 20)
	})
}

func TestFullOverlayDecidesByFailMode(t *testing.T) {
	const memory, keys = 32 << 10, 500
	for mode, want := range map[bucket.FailMode]int{bucket.FailLocal: 20, bucket.FailClosed: 0, bucket.FailOpen: keys} {
		r, o := ruleOf(bucket.FixedWindow, 100, time.Hour), overlay.New(newStore(), memory)
		r.FailMode = mode
		admitted := 0
		for key, full := uint64(0), 0; full < keys; key++ {
			if got := onRight(o, noon, &bucket.Charge{Hash: bucket.Hash{Hi: key}, Rule: r, Hits: 1}, 20); got.Degraded == bucket.Memory {
				if full++; got.Allowed {
					admitted++
				}
			}
		}
		if admitted != want || o.Usage().Bytes > memory {
			t.Errorf("fail mode %d: %d keys without room admitted, want %d; %+v", mode, admitted, want, o.Usage())
		}
		wantRemaining(t, "a key from before", onRight(o, noon, hits(r, 1), 20), 18)
		later, before := noon+int64(30*time.Minute), o.Usage().Buckets
		if o.Sweep(later, 0); o.Usage().Buckets != before {
			t.Errorf("hits were dropped that no owner knows: %+v", o.Usage())
		}
		o.Close(later, 0)
		if o.Sweep(later, 0); o.Usage().Buckets != 0 {
			t.Errorf("the next outage would find %+v", o.Usage())
		}
	}
}

// The record of counted chunks moves with the partition.
func TestChunkCountsOnceAtTheNextOwner(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, owner *bucket.Store, o *overlay.Overlay) {
		onRight(o, noon, hits(r, 10), 20)
		chunk, next := &bucket.Chunk{Number: 5, Tallies: o.Close(noon, 0)}, newStore()
		next.SetState(0, bucket.Shadow)
		if _, err := next.Heal(noon, "n2#1", noon, chunk); !errors.Is(err, bucket.ErrNotServing) {
			t.Errorf("at a replica: %v, want %v", err, bucket.ErrNotServing)
		}
		owner.Capture(0, 0, true)
		_, first := owner.Heal(noon, "n2#1", noon, chunk)
		changes, _ := owner.Changes(noon, 0, 0, nil, 1<<20)
		copied := next.Import(0, changes)
		next.SetState(0, bucket.Serving)
		if _, again := next.Heal(noon, "n2#1", noon, chunk); errors.Join(first, copied) != nil || !errors.Is(again, bucket.ErrCounted) {
			t.Fatal(first, copied, again)
		}
		wantRemaining(t, "the next owner", take(next, noon, hits(r, 0)), 90)
		if charges, permits := next.Used(noon, 0); len(charges)+permits != 1 {
			t.Errorf("a snapshot would restore %+v and %d permits, want one key", charges, permits)
		}
	})
}

func TestChunksThatAreRefused(t *testing.T) {
	for name, spoil := range map[string]func(*bucket.Chunk){
		"number 0":           func(c *bucket.Chunk) { c.Number = 0 },
		"another partition":  func(c *bucket.Chunk) { c.Tallies[1].Hash.Lo = 1 },
		"negative hits":      func(c *bucket.Chunk) { c.Tallies[1].Cells = []limit.Cell{{At: noon, Val: 1 << 63}} },
		"times out of order": func(c *bucket.Chunk) { c.Tallies[1].Cells = []limit.Cell{{At: noon, Val: 1}, {At: 1, Val: 1}} },
		"negative debt":      func(c *bucket.Chunk) { c.Tallies[1].Debt = -1 },
	} {
		good := bucket.Tally{Rule: ruleOf(bucket.SlidingLog, 100, time.Hour), Tally: limit.Tally{Cells: []limit.Cell{{At: noon, Val: 1}}}}
		owner, c := newStore(), &bucket.Chunk{Number: 1, Tallies: []bucket.Tally{good, good}}
		spoil(c)
		if _, err := owner.Heal(noon, "n2#1", noon, c); !errors.Is(err, bucket.ErrMalformed) || owner.Usage().Buckets != 0 {
			t.Errorf("%s: %v, with %d buckets", name, err, owner.Usage().Buckets)
		}
	}
	if _, err := bucket.NewStore(bucket.Config{}).Heal(noon, "n2#1", noon, &bucket.Chunk{Number: 1}); !errors.Is(err, bucket.ErrNoRoom) {
		t.Errorf("without memory: %v, want %v", err, bucket.ErrNoRoom)
	}
}

// Hits keep their age at an owner whose clock differs, and a delay moves none into the next window.
func TestHealAcrossClocks(t *testing.T) {
	late := noon + int64(time.Hour-time.Second)
	for a, want := range map[bucket.Algorithm]time.Duration{bucket.SlidingLog: time.Hour, bucket.Concurrency: time.Hour, bucket.FixedWindow: 0} {
		r, owner, o := ruleOf(a, 100, time.Hour), newStore(), overlay.New(newStore(), 1<<20)
		onRight(o, late, hits(r, 10), 20)
		there := late + int64(2*time.Second)
		_, err := owner.Heal(there, "n2#1", late, &bucket.Chunk{Number: 1, Tallies: o.Close(late, 0)})
		if got := take(owner, there, hits(r, 0)).Reset; got != want || err != nil {
			t.Errorf("%v: the hits count for %v, want %v; %v", a, got, want, err)
		}
	}
}

// A bucket of 100 an hour drains a hit in 36 s, whether or not its owner knows of the hit.
func TestLateHitsHaveDrained(t *testing.T) {
	for _, a := range []bucket.Algorithm{bucket.TokenBucket, bucket.LeakyBucket} {
		for late, want := range map[time.Duration]int64{0: 90, 3 * time.Minute: 95, 7 * time.Minute: 100} {
			r, owner, o := ruleOf(a, 100, time.Hour), newStore(), overlay.New(newStore(), 1<<20)
			onRight(o, noon, hits(r, 10), 20)
			deliver(t, o, owner, noon+int64(late))
			wantRemaining(t, fmt.Sprintf("%v, healed after %v", a, late), take(owner, noon+int64(late), hits(r, 0)), want)
		}
	}
}

// Hits drain once until they are healed, whichever limits they have met on the way.
func TestLateHitsDrainOnceAcrossEdits(t *testing.T) {
	const late = int64(3 * time.Minute)
	for _, a := range []bucket.Algorithm{bucket.TokenBucket, bucket.SlidingLog} {
		r, edited := ruleOf(a, 100, time.Hour), ruleOf(bucket.TokenBucket, 100, time.Hour)
		edited.Version, edited.Limit.Burst = 2, 200
		for _, seenOnRights := range []bool{false, true} {
			owner, o := newStore(), overlay.New(newStore(), 1<<20)
			for i := range int64(10) {
				onRight(o, noon-9+i, hits(r, 1), 20)
			}
			take(owner, noon-int64(time.Hour), hits(edited, 1))
			if seenOnRights {
				onRight(o, noon+late, hits(edited, 0), 40)
			}
			deliver(t, o, owner, noon+late)
			wantRemaining(t, fmt.Sprint(a, seenOnRights), take(owner, noon+late, hits(edited, 0)), 195)
		}
	}
}

func TestCancelOfDrainedHitsFreesNoOthers(t *testing.T) {
	r, owner := ruleOf(bucket.TokenBucket, 100, time.Hour), newStore()
	o, late := overlay.New(owner, 1<<20), noon+int64(time.Minute)
	receipt := onRight(o, noon, hits(r, 1), 20).Receipt
	deliver(t, o, owner, late)
	take(owner, late, hits(r, 1))
	o.RefundCounted(late, hits(r, 1), receipt)
	wantRemaining(t, "at the owner", take(owner, late, hits(r, 0)), 99)
}

func TestChargeDoesNotAllocate(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, _ *bucket.Store, o *overlay.Overlay) {
		c, now := hits(r, 1), noon
		if n := testing.AllocsPerRun(100, func() { now += int64(time.Hour); onRight(o, now, c, 20) }); n != 0 {
			t.Errorf("%v allocations a charge, want none", n)
		}
	})
}

// One hit of a right of 1 fills the whole bucket, so its refund empties what hits of a larger right had filled.
func TestRefundOnASmallerRightKeepsOtherHits(t *testing.T) {
	o := overlay.New(bucket.NewStore(bucket.Config{Memory: 1 << 20}), 1<<20)
	r := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.TokenBucket, Count: 20, Burst: 20, Period: time.Hour}, Version: 1}
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC).UnixNano()
	var status bucket.Status
	o.Charge(&status, now, &bucket.Charge{Rule: r, Hits: 5}, 20, true)
	o.Charge(&status, now, &bucket.Charge{Rule: r, Hits: 1, Intent: bucket.Report}, 1, true)
	o.Charge(&status, now, &bucket.Charge{Rule: r, Hits: 2, Intent: bucket.Return}, 1, true)
	if got := o.Close(now, 0); len(got) != 1 || got[0].Cells[0].Val != 4 {
		t.Errorf("the owner is told %+v, want 4 hits", got)
	}
}

func TestCountedHitsAreRefundedInTheStore(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, owner *bucket.Store, _ *overlay.Overlay) {
		take(owner, noon, hits(r, 1))
		owner.Reset(noon, hits(r, 1)) // receipts of the store name the generation
		take(owner, noon, hits(r, 10))
		o, c := overlay.New(owner, 1<<20), hits(r, 5)
		receipt := onRight(o, noon, c, 20).Receipt
		deliver(t, o, owner, noon)
		if o.Refund(noon, c, receipt) || !o.RefundCounted(noon, c, receipt) {
			t.Error("the hits are not given back by the store alone")
		}
		wantRemaining(t, "at the owner", take(owner, noon, hits(r, 0)), 90)
		wantRemaining(t, "of the right", onRight(o, noon, hits(r, 0), 20), 13)
	})
}

func TestCountedHitsAreNotRefundedAfterAReset(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, owner *bucket.Store, _ *overlay.Overlay) {
		take(owner, noon, hits(r, 1))
		o, c := overlay.New(owner, 1<<20), hits(r, 5)
		receipt := onRight(o, noon, c, 20).Receipt
		deliver(t, o, owner, noon)
		owner.Reset(noon, hits(r, 1))
		take(owner, noon, hits(r, 5))
		onRight(o, noon, hits(r, 0), 20) // the entry learns of the reset
		o.RefundCounted(noon, c, receipt)
		wantRemaining(t, "at the owner", take(owner, noon, hits(r, 0)), 95)
	})
}
