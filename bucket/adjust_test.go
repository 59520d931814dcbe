package bucket_test

import (
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

// adjust reports or returns hits of key(1) and says what the bucket answers.
func adjust(s *bucket.Store, now int64, r *bucket.Rule, hits int64, what bucket.Intent) bucket.Status {
	status := make([]bucket.Status, 1)
	s.Take(now, []bucket.Charge{{Hash: key(1), Rule: r, Hits: hits, Intent: what}}, status)
	return status[0]
}

// Hits that have happened count without room too: the bucket is in debt until they are
// over.
func TestReport(t *testing.T) {
	s, r := newStore(), rule(1, bucket.Limit{Algorithm: bucket.TokenBucket, Count: 1, Period: time.Second, Burst: 5}, 1, bucket.FailLocal)
	if got := adjust(s, at, r, 8, bucket.Report); !got.Allowed || got.Remaining != 0 || got.Reset != 8*time.Second || got.RetryAfter != 0 || got.Receipt != 0 {
		t.Errorf("8 reported of 5: %+v", got)
	}
	if got := take(s, at, key(1), r, 1); got.Allowed || got.RetryAfter != 4*time.Second {
		t.Errorf("then one more: %+v, want to wait for 4s", got)
	}
	if got := take(s, at, key(1), r, 0); got.Allowed || got.RetryAfter != 3*time.Second {
		t.Errorf("no hits in debt: %+v, want to wait for 3s", got)
	}
	if got := take(s, at+3*int64(time.Second), key(1), r, 0); !got.Allowed {
		t.Errorf("no hits without debt: %+v", got)
	}
	if got := take(s, at+4*int64(time.Second), key(1), r, 1); !got.Allowed {
		t.Errorf("after 4s: %+v", got)
	}

	hour := rule(2, tenAnHour, 1, bucket.FailLocal)
	take(s, at, key(1), hour, 9)
	adjust(s, at, hour, 5, bucket.Report)
	if got := take(s, at+int64(59*time.Minute), key(1), hour, 1); got.Allowed || got.RetryAfter != time.Minute {
		t.Errorf("14 of 10 an hour: %+v, want to wait for the next", got)
	}
	if got := take(s, at+int64(time.Hour), key(1), hour, 10); !got.Allowed {
		t.Errorf("in the next hour: %+v", got)
	}
}

// Hits are given back by key, at most those that count.
func TestReturn(t *testing.T) {
	for _, a := range everyAlgorithm {
		if a == bucket.Concurrency {
			continue // permits are released by their names
		}
		s, r := newStore(), rule(1, sized(hundred(a), 10), 1, bucket.FailLocal)
		if got := adjust(s, at, r, 5, bucket.Return); !got.Allowed || got.Remaining != 10 {
			t.Errorf("%v: 5 returned of an unused key: %+v", a, got)
		}
		take(s, at, key(1), r, 10)
		if got := adjust(s, at, r, 3, bucket.Return); !got.Allowed || got.Remaining != 3 {
			t.Errorf("%v: 3 returned of 10: %+v, want 3 to remain", a, got)
		}
		if got := adjust(s, at, r, 50, bucket.Return); got.Remaining != 10 || got.Reset != 0 {
			t.Errorf("%v: 50 returned of 7: %+v, want 10 to remain", a, got)
		}
	}
}

// Reports and returns among takes agree with the model in all that the bucket says.
func TestAdjustAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := limits().Filter(func(l bucket.Limit) bool {
			if l.Algorithm == bucket.TokenBucket || l.Algorithm == bucket.LeakyBucket {
				return l.Window(at) < limit.MaxFull/(25*3) // the model knows no end of debt: see TestReportsAreBounded
			}
			return l.Algorithm != bucket.Concurrency
		}).Draw(t, "limit")
		p := newPair(l)
		now := at + rapid.Int64Range(0, length(l)).Draw(t, "start")
		for range rapid.IntRange(1, 25).Draw(t, "steps") {
			now += rapid.OneOf(rapid.Just(int64(0)), rapid.Int64Range(0, length(l)/4), rapid.Int64Range(0, 3*length(l))).Draw(t, "wait")
			n := rapid.OneOf(rapid.Int64Range(0, 3), rapid.Int64Range(1, max(l.Most(), 1))).Draw(t, "hits")
			c := charge(l, n)
			switch rapid.IntRange(0, 3).Draw(t, "what") {
			case 0:
				c[0].Intent = bucket.Report
				p.model.report(now, n)
			case 1:
				c[0].Intent = bucket.Return
				p.model.back(now, n)
			default:
				p.step(t, now, n)
				continue
			}
			if !serving(p.store.Take(now, c, p.status[:])) {
				t.Fatalf("%+v was refused: %+v", c[0], p.status[0])
			}
			if got, want := p.status[0].Remaining, p.model.remaining(now); got != want {
				t.Fatalf("%d remain after %+v at %d, the model says %d", got, c[0], now, want)
			}
			p.step(t, now, 0)
		}
	})
}

// No report is too large, and none lasts for ever.
func TestReportsAreBounded(t *testing.T) {
	for _, a := range everyAlgorithm {
		if a == bucket.Concurrency {
			continue
		}
		s, r := newStore(), rule(1, sized(hundred(a), 10), 1, bucket.FailLocal)
		for range 5 {
			if got := adjust(s, at, r, math.MaxInt64, bucket.Report); !got.Allowed || got.Remaining != 0 || got.Reset <= 0 || got.Reset > limit.MaxFull {
				t.Errorf("%v: %+v", a, got)
			}
		}
		if got := take(s, at+int64(limit.MaxFull), key(1), r, 10); !got.Allowed {
			t.Errorf("%v, ten years later: %+v", a, got)
		}
	}
}

// Reports of keys that memory has no room for are counted in the reserve, and are allowed
// whatever the fail mode.
func TestReportWithoutRoom(t *testing.T) {
	for _, mode := range []bucket.FailMode{bucket.FailLocal, bucket.FailOpen, bucket.FailClosed} {
		s, r := bucket.NewStore(bucket.Config{Memory: 1 << 20}), rule(1, tenAnHour, 1, mode)
		k := homeless(s, r, fill(s, rule(2, tenAnHour, 1, bucket.FailOpen), 1))
		status := make([]bucket.Status, 1)
		s.Take(at, []bucket.Charge{{Hash: k, Rule: r, Hits: 12, Intent: bucket.Report}}, status)
		if !status[0].Allowed || status[0].Degraded != bucket.Memory {
			t.Errorf("fail mode %d: %+v", mode, status[0])
		}
		if got := take(s, at, k, r, 1); mode == bucket.FailLocal && (got.Allowed || got.Remaining != 0) {
			t.Errorf("12 of the reserve's 10 were reported: %+v", got)
		}
	}
}

func TestWindow(t *testing.T) {
	for _, tt := range []struct {
		limit bucket.Limit
		want  time.Duration
	}{
		{bucket.Limit{Algorithm: bucket.TokenBucket, Count: 100, Period: time.Second, Burst: 250}, 2500 * time.Millisecond},
		{bucket.Limit{Algorithm: bucket.FixedWindow, Count: 100, Period: time.Minute}, time.Minute},
		{bucket.Limit{Algorithm: bucket.FixedWindow, Count: 100, Calendar: bucket.Month, Zone: time.UTC}, 30 * 24 * time.Hour},
		{bucket.Limit{Algorithm: bucket.SlidingWindow, Count: 100, Period: time.Hour}, time.Hour},
		{bucket.Limit{Algorithm: bucket.Concurrency, Count: 100, TTL: time.Minute}, 0},
		{bucket.Limit{Algorithm: bucket.TokenBucket, Period: time.Second}, 0},
	} {
		if got := tt.limit.Window(at); got != tt.want {
			t.Errorf("%+v: %v, want %v", tt.limit, got, tt.want)
		}
	}
}
