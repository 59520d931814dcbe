package shortcut

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// A flood is decided twice: by a store alone, and by a store behind repeated denials. Both must give the same verdicts,
// whatever the limit, and also if hits are given back.
func TestRepeatedDenialsChangeNoVerdict(t *testing.T) {
	const second = time.Second
	for _, tt := range []struct {
		limit     bucket.Limit
		forwarded float64 // at most
	}{
		{bucket.Limit{Algorithm: bucket.TokenBucket, Count: 100, Period: time.Minute, Burst: 10}, 0.02},
		{bucket.Limit{Algorithm: bucket.LeakyBucket, Count: 3, Period: second, Burst: 3, MaxWait: -1}, 0.02},
		{bucket.Limit{Algorithm: bucket.FixedWindow, Count: 5, Period: second}, 0.02},
		{bucket.Limit{Algorithm: bucket.SlidingWindow, Count: 5, Period: second}, 0.02},
		{bucket.Limit{Algorithm: bucket.SlidingLog, Count: 5, Period: second}, 0.02},
		{bucket.Limit{Algorithm: bucket.FixedWindow, Count: 5, Period: second, Block: 2 * second}, 0.02},
		{bucket.Limit{Algorithm: bucket.FixedWindow, Count: 5, Period: second, Block: second / 7}, 1},
		{bucket.Limit{Algorithm: bucket.TokenBucket, Count: 5, Period: second, Burst: 5, Drain: true}, 1},
	} {
		const checks = 30_000 // at 10,000 a second
		random, d, rule := rand.New(rand.NewPCG(1, 2)), new(hotDenials), &bucket.Rule{Limit: tt.limit}
		plain, owner := bucket.NewStore(bucket.Config{Memory: 1 << 20}), bucket.NewStore(bucket.Config{Memory: 1 << 20})
		for i := range checks {
			at := reading{mono: time.Duration(i+1) * 100 * time.Microsecond}
			at.now = 1_700_000_000e9 + int64(at.mono)
			b := &charge.Batch{
				Items: []charge.Item{{End: 1, Forwarded: true}}, Statuses: make([]bucket.Status, 1),
				Charges: []bucket.Charge{{Hash: bucket.Hash{Lo: 7}, Rule: rule, Hits: 1 + random.Int64N(2)}},
			}
			if random.IntN(8000) == 0 {
				b.Charges[0].Intent = bucket.Return
				d.void(b.Charges)
			}
			at.refunds = d.refunds.Load()
			want := make([]bucket.Status, 1)
			if _, state := plain.Take(at.now, b.Charges, want); state != bucket.Serving {
				t.Fatal("the store does not serve")
			}
			if rest := d.repeat(at, b, []int32{0}); len(rest) > 0 {
				b.Items[0].Allowed, _ = owner.Take(at.now, b.Charges, b.Statuses)
				d.record(at, at.now, b, rest)
			}
			if got := b.Statuses[0]; got.Allowed != want[0].Allowed || got.RetryAfter > want[0].RetryAfter+time.Microsecond {
				t.Fatalf("%+v, check %d: got %+v, want %+v", tt.limit, i, got, want[0])
			}
		}
		if got := 1 - float64(d.repeated.Load())/checks; got > tt.forwarded {
			t.Errorf("%+v: the owner got %.3f of the flood, want at most %v", tt.limit, got, tt.forwarded)
		}
	}
}

func TestWhichDenialsAreRepeated(t *testing.T) {
	type state struct {
		charge.Batch
		at      reading
		denials int
	}
	none := func(*state) {}
	for _, tt := range []struct {
		name          string
		before, after func(*state)
		want          bool
	}{
		{"a hot one", none, none, true},
		{"a rare one", func(s *state) { s.denials-- }, none, false},
		{"a degraded one", func(s *state) { s.Statuses[0].Degraded = bucket.Closed }, none, false},
		{"a cold one", func(s *state) { s.Statuses[0].Cold = true }, none, false},
		{"for a peek", none, func(s *state) { s.Items[0].Peek = true }, false},
		{"for another check", func(s *state) { s.Charges[0].CheckID = 1 }, func(s *state) { s.Charges[0].CheckID = 2 }, true},
		{"for other attributes of the same key", none, func(s *state) { s.Charges[0].CheckDigest = 2 }, true},
		{"for a repeated check", none, func(s *state) { s.Charges[0].CheckAge = time.Second }, false},
		{"under a new rule", none, func(s *state) { s.Charges[0].Rule = &bucket.Rule{Version: 2} }, false},
		{"under a new table", none, func(s *state) { s.at.epoch++ }, false},
		{"after its time", none, func(s *state) { s.at.mono += charge.RepeatTime }, false},
		{"after a step of the clock", none, func(s *state) { s.at.now += int64(time.Hour) }, false},
	} {
		d, s := new(hotDenials), &state{at: reading{mono: time.Second}, denials: hotCount}
		s.Items, s.Charges = []charge.Item{{End: 1, Forwarded: true}}, []bucket.Charge{{Rule: new(bucket.Rule), Hits: 1}}
		s.Statuses = []bucket.Status{{RetryAfter: time.Minute}}
		tt.before(s)
		d.record(s.at, s.at.now, &s.Batch, make([]int32, s.denials))
		tt.after(s)
		if got := len(d.repeat(s.at, &s.Batch, []int32{0})) == 0; got != tt.want {
			t.Errorf("%s: repeated = %v, want %v", tt.name, got, tt.want)
		}
	}
}
