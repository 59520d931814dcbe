package impact_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/watch/impact"
)

// replay returns how many checks a limit denies. A sliding window is replayed from its promise, and the others are real.
func replay(l limit.Limit, checks []time.Time) (denied uint64) {
	var state limit.State
	var admitted []time.Time
	for _, at := range checks {
		var status limit.Status
		if l.Algorithm != limit.SlidingWindow {
			l.Step(&status, &state, nil, at.UnixNano(), 1, true)
		} else if oldest := len(admitted) - int(l.Count); oldest < 0 || at.Sub(admitted[oldest]) >= l.Period {
			status.Allowed, admitted = true, append(admitted, at)
		}
		if !status.Allowed {
			denied++
		}
	}
	return denied
}

func trafficOf(now time.Time, checks []time.Time) impact.Traffic {
	var totals []impact.Total
	for _, window := range []time.Duration{time.Minute, 10 * time.Minute, time.Hour, 24 * time.Hour} {
		total := impact.Total{Since: now.Add(-window)}
		for _, at := range checks {
			if at.After(total.Since) {
				total.Checks++
			}
		}
		totals = append(totals, total)
	}
	return impact.NewTraffic(now, totals)
}

func randomLimit(r *rand.Rand) limit.Limit {
	l := limit.Limit{Count: 10 + r.Int64N(90), Period: []time.Duration{10 * time.Second, time.Minute, time.Hour}[r.IntN(3)]}
	switch r.IntN(6) {
	case 0:
		l.Algorithm, l.Burst = limit.TokenBucket, 1+r.Int64N(2*l.Count)
	case 1:
		l.Algorithm, l.Burst, l.MaxWait = limit.LeakyBucket, l.Count, []time.Duration{-1, 0, l.Period / 2}[r.IntN(3)]
	case 2:
		l.Algorithm = limit.SlidingWindow
	case 3:
		l.Algorithm, l.FirstHit = limit.FixedWindow, r.IntN(2) == 0
	default:
		l.Algorithm = limit.FixedWindow
	}
	return l
}

func TestSteadyTrafficIsEstimatedWithinAFactorOfTwo(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		l, now := randomLimit(r), time.Unix(1_800_000_000+r.Int64N(86400), 0)
		gap := time.Duration(float64(l.Period) / float64(l.Count) / (1.5 + 4*r.Float64()))
		length := max(l.Period*time.Duration(5+r.IntN(15)), time.Minute)
		var checks []time.Time
		for at := now.Add(-length); at.Before(now); at = at.Add(gap) {
			checks = append(checks, at)
		}
		if got, want := trafficOf(now, checks).Denied(l), replay(l, checks); got > 2*want || want > 2*got {
			t.Errorf("%+v, a check every %v for %v: %d denials are estimated, and a replay has %d", l, gap, length, got, want)
		}
	}
}

func TestBoundsHoldForBursts(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 500 {
		old, at := randomLimit(r), time.Unix(1_800_000_000, 0)
		var checks []time.Time
		for range 400 {
			if r.IntN(30) == 0 {
				at = at.Add(time.Duration(r.Int64N(int64(old.Period))))
			}
			checks = append(checks, at)
		}
		if denied := replay(old, checks[:impact.Capacity(old)]); denied > 0 {
			t.Errorf("%+v denies %d checks within its capacity of %d", old, denied, impact.Capacity(old))
		}
		l := old
		l.Count += r.Int64N(19) - 9
		if l.Drains() {
			l.Burst = max(l.Burst+r.Int64N(19)-9, 1)
		}
		if got, was := replay(l, checks), replay(old, checks); impact.Covers(l, old) && got > was {
			t.Errorf("%+v covers %+v, but denies %d checks instead of %d", l, old, got, was)
		}
	}
}
