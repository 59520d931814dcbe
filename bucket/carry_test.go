package bucket_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

// After a change of a limit's numbers, as much of each key's usage is kept as the rule's
// Carry says.
func TestCarry(t *testing.T) {
	for _, a := range everyAlgorithm {
		for _, tt := range []struct {
			how  bucket.Carry
			most int64
			want int64 // what remains after the change, of 60 used of 100
		}{
			{bucket.Additive, 200, 140}, {bucket.Proportional, 200, 80}, {bucket.AsIs, 200, 40}, {bucket.Afresh, 200, 200},
			{bucket.Additive, 20, 0}, {bucket.Proportional, 20, 8}, {bucket.AsIs, 20, 20}, {bucket.Afresh, 20, 20},
			{bucket.Proportional, 30, 12}, {bucket.Proportional, 33, 13}, // 19.8 used, rounded up
		} {
			s, now := newStore(), at
			for range 6 {
				take(s, now, key(1), rule(1, hundred(a), 1, bucket.FailLocal), 10)
				now++
			}
			changed := rule(1, sized(hundred(a), tt.most), 2, bucket.FailLocal)
			changed.Carry = tt.how
			want := tt.want
			if a == bucket.Concurrency {
				want = max(tt.most-60, 0) // clients still hold the permits
			}
			for range 2 { // once converted it stays
				if got := take(s, now, key(1), changed, 0).Remaining; got != want {
					t.Errorf("%v, carry %d: %d of %d remain, want %d", a, tt.how, got, tt.most, want)
				}
			}
		}
	}
}

// A new algorithm takes over the usage as the same one would.
func TestCarryOfAnotherAlgorithm(t *testing.T) {
	for how, want := range map[bucket.Carry]int64{bucket.Additive: 140, bucket.Proportional: 80, bucket.AsIs: 40, bucket.Afresh: 200} {
		s := newStore()
		take(s, at, key(1), rule(1, hundred(bucket.FixedWindow), 1, bucket.FailLocal), 60)
		changed := rule(1, sized(hundred(bucket.TokenBucket), 200), 2, bucket.FailLocal)
		changed.Carry = how
		if got := take(s, at, key(1), changed, 0).Remaining; got != want {
			t.Errorf("carry %d: %d of 200 remain, want %d", how, got, want)
		}
	}
}

// Between any two algorithms, the used hits stay used. The used fraction stays only if the rule says so.
func TestAnotherAlgorithmAndAnotherPeriod(t *testing.T) {
	const day, month = 24 * time.Hour, 30 * 24 * time.Hour
	type rate struct {
		count  int64
		period time.Duration
	}
	limitOf := func(a bucket.Algorithm, r rate) bucket.Limit {
		l := sized(hundred(a), r.count)
		l.Count, l.Period = r.count, r.period
		if a == bucket.FixedWindow && r.period == month {
			l.Period, l.Calendar, l.Zone = 0, bucket.Month, time.UTC
		}
		return l
	}
	rates := everyAlgorithm[:len(everyAlgorithm)-1]
	for _, tt := range []struct {
		from, to   rate
		how        bucket.Carry
		used, want int64
	}{
		{rate{100, day}, rate{3000, month}, bucket.Additive, 100, 2900},
		{rate{100, time.Minute}, rate{9000, month}, bucket.Additive, 100, 8900},
		{rate{100, time.Hour}, rate{1000, time.Hour}, bucket.Additive, 100, 900},
		{rate{20, time.Minute}, rate{10000, day}, bucket.Additive, 20, 9980},
		{rate{1000, time.Hour}, rate{100, time.Hour}, bucket.Additive, 60, 40},
		{rate{100, day}, rate{50, month}, bucket.Additive, 20, 30},
		{rate{100, day}, rate{1000, time.Hour}, bucket.Additive, 100, 900},
		{rate{3000, month}, rate{100, day}, bucket.Additive, 60, 40},
		{rate{3000, month}, rate{100, day}, bucket.Proportional, 1500, 50},
		{rate{3000, month}, rate{100, day}, bucket.Proportional, 3000, 0},
		{rate{10000, day}, rate{20, time.Minute}, bucket.Proportional, 20, 19},
	} {
		s, k := newStore(), uint64(0)
		for _, a := range rates {
			for _, b := range rates {
				if a == b {
					continue
				}
				k++
				take(s, at, key(k), rule(1, limitOf(a, tt.from), 1, bucket.FailLocal), tt.used)
				edited := rule(1, limitOf(b, tt.to), 2, bucket.FailLocal)
				edited.Carry = tt.how
				if got := take(s, at, key(k), edited, 0).Remaining; got != tt.want {
					t.Errorf("%d used of %v %v, then %v %v: %d remain, want %d", tt.used, a, tt.from, b, tt.to, got, tt.want)
				}
			}
		}
	}
}

// A bucket that was idle during several changes is converted once, by the newest. If one of them
// let keys begin afresh, this one does too.
func TestCarryOverSeveralChanges(t *testing.T) {
	for _, tt := range []struct{ charged, afresh bucket.PolicyVersion }{{1, 0}, {1, 3}, {3, 3}, {4, 3}} {
		s, l := newStore(), hundred(bucket.SlidingLog)
		take(s, at, key(1), rule(1, l, tt.charged, bucket.FailLocal), 60)
		newest := rule(1, sized(l, 200), 5, bucket.FailLocal)
		newest.Carry, newest.AfreshSince = bucket.Proportional, tt.afresh
		want := int64(80)
		if tt.charged < tt.afresh {
			want = 200
		}
		if got := take(s, at, key(1), newest, 0).Remaining; got != want {
			t.Errorf("charged at version %d, afresh since %d: %d remain, want %d", tt.charged, tt.afresh, got, want)
		}
	}
}

// Hits keep their times when they are counted anew.
func TestCarryKeepsTimes(t *testing.T) {
	for _, a := range []bucket.Algorithm{bucket.SlidingLog, bucket.FixedWindow} {
		s, start := newStore(), at-at%int64(time.Hour)
		take(s, start, key(1), rule(1, hundred(a), 1, bucket.FailLocal), 60)
		half := rule(1, sized(hundred(a), 50), 2, bucket.FailLocal)
		half.Carry = bucket.Proportional
		if got := take(s, start+int64(59*time.Minute), key(1), half, 30); got.Allowed || got.RetryAfter != time.Minute {
			t.Errorf("%v: %+v, want to wait for the minute that is left", a, got)
		}
	}
}

// Of 100, a key has used 30 and reserved 50. After an edit to 20, the cancel frees only what the estimate still counts.
func TestRefundAfterAProportionalEdit(t *testing.T) {
	for _, a := range []bucket.Algorithm{bucket.FixedWindow, bucket.SlidingWindow, bucket.SlidingLog} {
		for how, want := range map[bucket.Carry]int64{bucket.Proportional: 14, bucket.Additive: 0} {
			s, before, after := newStore(), rule(1, hundred(a), 1, bucket.FailLocal), rule(1, sized(hundred(a), 20), 2, bucket.FailLocal)
			after.Carry = how
			take(s, at, key(1), before, 30)
			reserved := take(s, at, key(1), before, 50)
			take(s, at, key(1), after, 0)
			s.Refund(at, &bucket.Charge{Hash: key(1), Rule: before, Hits: 50}, reserved.Receipt)
			if got := take(s, at, key(1), after, 0).Remaining; got != want {
				t.Errorf("%v, carry %d: %d remain, want %d", a, how, got, want)
			}
		}
	}
}
