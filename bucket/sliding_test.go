package bucket_test

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
)

// A client that keeps to the limit is never denied by a sliding window of few hits, and
// no retry_after is longer than the period.
func TestSlidingWindowOfFew(t *testing.T) {
	limit := bucket.Limit{Algorithm: bucket.SlidingWindow, Count: 1, Period: 10 * time.Second}
	s, status := newStore(), make([]bucket.Status, 1)
	// Once in ten seconds, from 10:00:03 on.
	for now := at + int64(3*time.Second); now < at+int64(2*time.Minute); now += int64(limit.Period) {
		if s.Take(now, charge(limit, 1), status); !status[0].Allowed {
			t.Errorf("%v after the start: denied", time.Duration(now-at))
		}
		if s.Take(now, charge(limit, 1), status); status[0].RetryAfter != limit.Period {
			t.Errorf("%v after the start: retry after %v, want 10s", time.Duration(now-at), status[0].RetryAfter)
		}
	}
}

// A hitLog is the definition of a sliding window: it remembers every admitted hit.
type hitLog struct {
	period int64
	admits []admit // of the last period
	sum    int64
}

// count returns the hits of the period that ends at now.
func (l *hitLog) count(now int64) int64 {
	for len(l.admits) > 0 && now-l.admits[0].at >= l.period {
		l.sum, l.admits = l.sum-l.admits[0].hits, l.admits[1:]
	}
	return l.sum
}

func (l *hitLog) add(now, hits int64) {
	l.admits, l.sum = append(l.admits, admit{now, hits}), l.sum+hits
}

// callers return the time from the i-th request to the next, in periods. Each sends somewhat more than count requests
// in a period.
var callers = map[string]func(r *rand.Rand, i int, count float64) float64{
	"steady": func(_ *rand.Rand, _ int, count float64) float64 { return 0.7 / count },
	"random": func(r *rand.Rand, _ int, count float64) float64 { return 0.7 * r.ExpFloat64() / count },
	"bursts": func(r *rand.Rand, _ int, count float64) float64 {
		if r.Float64() < 3/count {
			return 0.4 * r.Float64()
		}
		return 0.01 / count
	},
	"at the edges of a grid of periods": func(_ *rand.Rand, i int, count float64) float64 {
		if (i+1)%int(count) == 0 {
			return 0.98
		}
		return 0.001 / count
	},
	"a job in each period": func(_ *rand.Rand, i int, count float64) float64 {
		if job := int(0.9 * count); (i+1)%job == 0 {
			return 1 - 0.01*float64(job-1)/count + 1e-6
		}
		return 0.01 / count
	},
}

// forEachCaller calls check with the times and hits of each caller's requests, for six periods of several limits.
func forEachCaller(t *testing.T, check func(t *testing.T, l bucket.Limit, requests iter.Seq2[int64, int64])) {
	for name, gap := range callers {
		for _, size := range []struct{ count, mostHits int64 }{{65, 1}, {100, 1}, {299, 1}, {1000, 1}, {5000, 1}, {1_000_000, 2000}} {
			t.Run(fmt.Sprintf("%s/%d", name, size.count), func(t *testing.T) {
				l := bucket.Limit{Algorithm: bucket.SlidingWindow, Count: size.count, Period: time.Minute}
				r, period := rand.New(rand.NewPCG(uint64(size.count), 1)), int64(l.Period)
				perPeriod := float64(2*size.count) / float64(size.mostHits+1)
				check(t, l, func(yield func(now, hits int64) bool) {
					start := at - at%period + period - period/100
					for i, now := 0, start; now < start+6*period && yield(now, 1+r.Int64N(size.mostHits)); i++ {
						now += int64(gap(r, i, perPeriod) * float64(period))
					}
				})
			})
		}
	}
}

func TestNoPeriodOfASlidingWindowHasMoreThanItsCount(t *testing.T) {
	forEachCaller(t, func(t *testing.T, l bucket.Limit, requests iter.Seq2[int64, int64]) {
		s, status, admitted := newStore(), make([]bucket.Status, 1), hitLog{period: int64(l.Period)}
		for now, hits := range requests {
			if allowed, _ := s.Take(now, charge(l, hits), status); allowed {
				admitted.add(now, hits)
			}
			if got := admitted.count(now); got > l.Count {
				t.Fatalf("%d hits in the period up to %v", got, time.Duration(now-at))
			}
		}
	})
}

func TestASlidingWindowDeniesNobodyOnePercentBelowItsCount(t *testing.T) {
	forEachCaller(t, func(t *testing.T, l bucket.Limit, requests iter.Seq2[int64, int64]) {
		s, status, sent := newStore(), make([]bucket.Status, 1), hitLog{period: int64(l.Period)}
		for now, hits := range requests {
			if 100*(sent.count(now)+hits) > 99*l.Count {
				continue
			}
			sent.add(now, hits)
			if allowed, _ := s.Take(now, charge(l, hits), status); !allowed {
				t.Fatalf("denied at %v, with %d hits in the period", time.Duration(now-at), sent.count(now))
			}
		}
	})
}

func TestAGreedyCallerGetsWhatALogWouldGive(t *testing.T) {
	for _, count := range []int64{100, 299, 1000, 20_000} {
		l := bucket.Limit{Algorithm: bucket.SlidingWindow, Count: count, Period: time.Minute}
		s, status, exact := newStore(), make([]bucket.Status, 1), hitLog{period: int64(l.Period)}
		var got, want int64
		one := charge(l, 1)
		for now := at; now < at+int64(8*l.Period); now += int64(l.Period) * 2 / 3 / count {
			if allowed, _ := s.Take(now, one, status); allowed {
				got++
			}
			if exact.count(now) < count {
				exact.add(now, 1)
				want++
			}
		}
		if 100*got < 99*want {
			t.Errorf("count %d: %d hits passed, want 99 %% of %d", count, got, want)
		}
	}
}

// Whatever happens to a key, what remains lies between that of an exact log and 1 % less. A denied request fits at its
// retry time.
func TestASlidingWindowStaysWithinOnePercentOfALog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := bucket.Limit{Algorithm: bucket.SlidingWindow, Count: rapid.Int64Range(200, 5000).Draw(t, "count"), Period: time.Minute}
		s, exact, status := newStore(), model{limit: l}, make([]bucket.Status, 1)
		type taken struct {
			admit
			receipt bucket.Receipt
		}
		var open []taken
		now := at
		for range 60 {
			now += rapid.OneOf(rapid.Int64Range(1, 1e9), rapid.Int64Range(1, 20e9)).Draw(t, "wait")
			n := rapid.OneOf(rapid.Int64Range(1, l.Count/200), rapid.Int64Range(1, l.Count/2)).Draw(t, "hits")
			c := charge(l, n)
			switch what := rapid.IntRange(0, 5).Draw(t, "what"); {
			case what == 0 && len(open) > 0:
				i := rapid.IntRange(0, len(open)-1).Draw(t, "refunded")
				s.Refund(now, &charge(l, open[i].hits)[0], open[i].receipt)
				exact.giveBack(now, open[i].at, open[i].hits)
				open = slices.Delete(open, i, i+1)
			case what == 1:
				c[0].Intent = bucket.Report
				s.Take(now, c, status)
				exact.take(now, n)
			case serving(s.Take(now, c, status)):
				open = append(open, taken{admit{now, n}, status[0].Receipt})
				exact.take(now, n)
			case !serving(s.Peek(now+int64(status[0].RetryAfter), c, status)):
				t.Fatalf("%d hits do not fit at their retry time: %+v", n, status[0])
			}
			s.Peek(now, charge(l, 0), status)
			if got, most := status[0].Remaining, exact.remaining(now); got > most || got < most-l.Count/100 {
				t.Fatalf("%d remain, and %d in an exact log", got, most)
			}
		}
	})
}

// Late reports arrive one by one, and each has its own time.
func TestLateReportsNeedFewCells(t *testing.T) {
	l := bucket.Limit{Algorithm: bucket.SlidingWindow, Count: 4000, Period: time.Minute}
	s, status, sent := newStore(), make([]bucket.Status, 1), hitLog{period: int64(l.Period)}
	late := charge(l, 1)
	late[0].Intent, late[0].Extra = bucket.Report, &bucket.Extra{Age: time.Second}
	for i := range int64(3600) {
		s.Take(at+i*1e6+int64(time.Second), late, status)
		sent.add(at+i*1e6, 1)
	}
	if got := s.Usage().Bytes; got > 16<<10 {
		t.Errorf("one key takes %d bytes", got)
	}
	for now := at + int64(l.Period); now < at+int64(l.Period+4*time.Second); now += int64(100 * time.Millisecond) {
		s.Peek(now, charge(l, 0), status)
		if got, most := status[0].Remaining, l.Count-sent.count(now); got > most || got < most-l.Count/100 {
			t.Fatalf("%d remain after %v, and %d in an exact log", got, time.Duration(now-at), most)
		}
	}
}

func TestAKeyWithOneHitNeedsNoMoreMemoryThanAnyOther(t *testing.T) {
	bytes := func(l bucket.Limit) int64 {
		s, r := newStore(), rule(1, l, 1, bucket.FailLocal)
		for i := range uint64(20_000) {
			take(s, at, key(i), r, 1)
		}
		return s.Usage().Bytes
	}
	window, fixed := bytes(hundred(bucket.SlidingWindow)), bytes(hundred(bucket.FixedWindow))
	if window != fixed {
		t.Errorf("sliding windows take %d bytes, and fixed windows %d", window, fixed)
	}
}

// The cells of all keys would need three times the memory, and new keys keep coming. One key in ten sends two thirds of its
// limit, and the others twice their limit.
func TestSlidingWindowsInShortMemory(t *testing.T) {
	const keys, memory, periods = 3000, 2 << 20, 3
	l := bucket.Limit{Algorithm: bucket.SlidingWindow, Count: 100, Period: time.Minute}
	s, r := bucket.NewStore(bucket.Config{Memory: memory, Seed: 7}), ruleIn(1, 1, l)
	admitted, next, merged := make([]hitLog, keys), uint64(keys), 0
	for step := range int64(200 * periods) {
		now := at + step*int64(l.Period)/200
		for k := range min(keys, 100*int(step+1)) {
			modest := k%10 == 0
			if modest && step%3 != 0 {
				continue
			}
			admitted[k].period = int64(l.Period)
			status := take(s, now, key(uint64(k)), r, 1)
			allowed := status.Allowed
			if status.Degraded == bucket.Memory {
				merged++
			}
			if allowed {
				admitted[k].add(now, 1)
			}
			if got := admitted[k].count(now); got > l.Count || got == 0 || (modest && !allowed) {
				t.Fatalf("step %d: key %d has %d hits in the period; allowed = %t", step, k, got, allowed)
			}
		}
		for range 60 {
			if got := take(s, now, key(next), r, 1); !got.Allowed || got.Degraded != 0 {
				t.Fatalf("step %d: new key %d has no bucket of its own: %+v", step, next, got)
			}
			next++
		}
		if step%10 == 0 {
			s.Sweep(now, memory)
		}
	}
	if _, refused := s.Shortage(); refused || merged == 0 {
		t.Errorf("%d verdicts have merged cells, want some; new keys were refused: %t", merged, refused)
	}
	if err := s.Audit(); err != nil {
		t.Error(err)
	}
}

func TestALateRefundFreesTheHitsOfItsTime(t *testing.T) {
	l := bucket.Limit{Algorithm: bucket.SlidingWindow, Count: 100, Period: 4 * time.Second}
	s, status, refund := newStore(), make([]bucket.Status, 1), charge(l, 50)
	s.Take(at, charge(l, 50), status)
	s.Take(at+seconds(3), charge(l, 50), status)
	refund[0].Intent, refund[0].Extra = bucket.Return, &bucket.Extra{Age: 10 * time.Millisecond}
	s.Take(at+seconds(3.02), refund, status)
	if s.Peek(at+seconds(4.3), charge(l, 0), status); status[0].Remaining != 100 {
		t.Errorf("%d remain after the other hits have expired, want 100", status[0].Remaining)
	}
}

// The store has memory for all keys, and for the cells of a few.
func TestARestoreIntoLessMemoryLosesNoWindow(t *testing.T) {
	const keys = 4000
	r, from := ruleIn(1, 1, hundred(bucket.SlidingWindow)), newStore()
	for hit := range int64(34) {
		for k := range uint64(keys) {
			take(from, at+hit*1e9, key(k), r, 1)
		}
	}
	now, to := at+int64(time.Minute), bucket.NewStore(bucket.Config{Memory: 2 << 20})
	for p := range bucket.Partitions {
		to.SetHeader(p, bucket.Header{Time: now, ColdSince: now})
		if _, err := to.Replay(now, p, from); err != nil {
			t.Fatal(err)
		}
	}
	for k := range uint64(keys) {
		if got := take(to, now, key(k), r, 0); got.Remaining != 66 {
			t.Fatalf("key %d has %+v, want 66 remaining", k, got)
		}
	}
}
