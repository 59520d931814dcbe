package bucket_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
)

func firstHit(count int64, period time.Duration) *bucket.Rule {
	r := rule(1, bucket.Limit{Algorithm: bucket.FixedWindow, FirstHit: true, Count: count, Period: period}, 0, bucket.FailLocal)
	r.ColdStart = bucket.ColdFresh
	return r
}

// A window of the first hit is a counter and the time of its end, also if the bucket moves between stores.
func TestFirstHitFollowsItsModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, now, period := newStore(), at, time.Minute
		var used, end int64
		for range 40 {
			now += rapid.Int64Range(0, 30).Draw(t, "seconds") * int64(time.Second)
			if now >= end {
				used = 0
			}
			if rapid.IntRange(0, 9).Draw(t, "edit") == 0 {
				next := time.Duration(rapid.IntRange(1, 3).Draw(t, "minutes")) * time.Minute
				if end, period = end+int64(next-period), next; now >= end {
					used = 0
				}
			}
			if used == 0 {
				end = now + int64(period)
			}
			r, hits := firstHit(10, period), rapid.Int64Range(1, 12).Draw(t, "hits")
			r.Limit.Drain = rapid.IntRange(0, 4).Draw(t, "drain") == 0
			intent := rapid.SampledFrom([]bucket.Intent{bucket.Ask, bucket.Ask, bucket.Report, bucket.Return}).Draw(t, "intent")
			allowed := intent != bucket.Ask || used+hits <= 10
			switch {
			case intent == bucket.Return:
				used = max(used-hits, 0)
			case allowed:
				used += hits
			case r.Limit.Drain:
				used = max(used, 10)
			}
			got, reset := adjust(s, now, r, hits, intent), time.Duration(min(used, 1)*(end-now))
			if got.Allowed != allowed || got.Remaining != max(10-used, 0) || got.Reset != reset {
				t.Fatalf("%+v, want allowed %v, %d used and a reset in %v", got, allowed, used, reset)
			}
			if rapid.IntRange(0, 9).Draw(t, "move") == 0 {
				s = coldCopy(t, s, now, key(1).Partition())
				s.SetState(key(1).Partition(), bucket.Serving)
			}
		}
	})
}

func TestFirstHitRefundsOnlyItsOwnWindow(t *testing.T) {
	s, r, later := newStore(), firstHit(10, time.Minute), at+int64(time.Minute)
	c := &bucket.Charge{Hash: key(1), Rule: r, Hits: 3}
	old := take(s, at, key(1), r, 3)
	first, second := take(s, later, key(1), r, 3), take(s, later+5, key(1), r, 3)
	for i, step := range []struct {
		receipt bucket.Receipt
		left    int64
	}{{old.Receipt, 4}, {first.Receipt, 7}, {second.Receipt, 10}} {
		s.Refund(later+10, c, step.receipt)
		if got := peek(s, later+10, key(1), r); got.Remaining != step.left {
			t.Errorf("refund %d: %+v, want %d left", i, got, step.left)
		}
	}
}

// A limit that is closed for a while, or gets the anchor, leaves the end of a window where it was.
func TestFirstHitKeepsTheStartOfAWindow(t *testing.T) {
	const minute = int64(time.Minute)
	s := newStore()
	take(s, at+minute, key(1), firstHit(10, time.Hour), 4)
	take(s, at+2*minute, key(1), firstHit(0, time.Hour), 1)
	if got := take(s, at+3*minute, key(1), firstHit(10, time.Hour), 1); got.Remaining != 5 || got.Reset != 58*time.Minute {
		t.Errorf("after a rate of nothing: %+v, want 5 left for 58m", got)
	}
	grid := take(s, at+minute, key(2), rule(1, tenAnHour, 0, bucket.FailLocal), 4)
	if got := take(s, at+2*minute, key(2), firstHit(10, time.Hour), 1); got.Remaining != 5 || got.Reset != grid.Reset-time.Minute {
		t.Errorf("after a window of the grid: %+v, want 5 left for %v", got, grid.Reset-time.Minute)
	}
}

// The window of a copy and the one that began after the loss become one, with the earlier end.
func TestFirstHitJoinsItsCopy(t *testing.T) {
	for _, start := range []bucket.ColdStart{bucket.ColdFresh, bucket.ColdReplay} {
		r, before, s, now := firstHit(100, time.Hour), newStore(), lostAt(loss), at+int64(10*time.Minute)
		r.ColdStart = start
		take(before, at, near(1), r, 30)
		take(before, at-int64(55*time.Minute), near(2), r, 30) // ends before the replay
		take(s, now, near(1), r, 5)
		take(s, now, near(2), r, 5)
		replayInto(t, s, before, now)
		if got := peek(s, now, near(1), r); got.Remaining != 65 || got.Reset != 50*time.Minute {
			t.Errorf("cold start %d: %+v, want 65 left for 50m", start, got)
		}
		wantKey(t, "a copy that has ended", s, now, 2, r, 95, false)
	}
}

func TestDrainEmptiesATokenBucket(t *testing.T) {
	s := newStore()
	r := rule(1, bucket.Limit{Algorithm: bucket.TokenBucket, Drain: true, Count: 1, Period: time.Second, Burst: 5}, 1, bucket.FailLocal)
	status := make([]bucket.Status, 2)
	if s.Peek(at, []bucket.Charge{{Hash: key(1), Rule: r, Hits: 9}}, status); status[0].Remaining != 5 {
		t.Errorf("a peek: %+v, want 5 left", status[0])
	}
	take(s, at, key(1), r, 2)
	for range 2 { // further refusals make no debt
		if got := take(s, at, key(1), r, 4); got.Allowed || got.Remaining != 0 || got.RetryAfter != 4*time.Second || got.Receipt != 0 {
			t.Errorf("4 of 3: %+v, want none left and a wait of 4s", got)
		}
	}
	s.Take(at, []bucket.Charge{{Hash: key(2), Rule: r, Hits: 1}, {Hash: key(3), Rule: r, Hits: 9}}, status)
	if status[0].Remaining != 5 || status[1].Remaining != 0 {
		t.Errorf("two charges: %+v, want only the refusing one drained", status)
	}
}
