package limiter_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
)

// A booking is a turn that a caller holds.
type booking struct {
	at     int64
	tokens int
	v      *limiter.Verdict
}

// conform returns an error unless a provider with a gap between calls, and a bucket of 500 tokens, admits all turns.
func conform(turns []booking, gap time.Duration, tokensASecond float64) error {
	slices.SortFunc(turns, func(a, b booking) int { return cmp.Compare(a.at, b.at) })
	level, last := 500.0, start-int64(time.Second)
	for i, turn := range turns {
		since := time.Duration(turn.at - last)
		level, last = min(level+tokensASecond*since.Seconds(), 500)-float64(turn.tokens), turn.at
		if since < gap-time.Microsecond || level < -0.001 {
			return fmt.Errorf("turn %d comes %v after the one before, and leaves %.3f tokens", i, since, level)
		}
	}
	return nil
}

// providerAt returns the provider's document with other rates.
func providerAt(calls, tokens int) string {
	rate := func(n int) string { return fmt.Sprintf("rate: %d/s", n) }
	return strings.NewReplacer(rate(10), rate(calls), rate(100), rate(tokens)).Replace(provider)
}

// Turns are booked and given back at random, among plain checks and pauses. Odd seeds also edit the rates, up to those
// of the provider. The provider must admit all turns that are used, and no turn is booked into a pause.
func TestTurnsNeverBeginAboveThePace(t *testing.T) {
	seeds := []uint64{723, 819} // a token bucket is lowered while the other limit has a free turn
	for seed := range uint64(30) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		random := rand.New(rand.NewPCG(seed, 0))
		calls, tokens := 3+random.IntN(8), 70+random.IntN(300)
		w := newWorld(t, providerAt(calls, tokens))
		var turns []booking
		var pausedUntil int64
		for range 400 {
			now := w.local.Time.Add(random.Int64N(int64(200 * ms)))
			switch step := random.IntN(100); {
			case step < 40 && len(turns) > 0:
				if i := len(turns) - 1 - random.IntN(min(len(turns), 30)); turns[i].at > now {
					w.giveBack(t, turns[i].v)
					turns = slices.Delete(turns, i, i+1)
				}
			case step == 40:
				if _, err := w.Pause(t.Context(), call(1, 0), "provider", 2); err != nil {
					t.Fatal(err)
				}
				pausedUntil = now + int64(2*time.Second)
			case step < 44 && seed%2 == 1:
				w.apply(t, providerAt(calls-random.IntN(3), tokens-random.IntN(50)))
			default:
				cost, maxWait := 1+random.IntN(1+499*random.IntN(2)), 30*time.Second
				if step > 95 {
					maxWait = time.Microsecond
				}
				v := w.check(t, call(cost, maxWait))
				if !v.Allowed {
					continue
				}
				if now+int64(v.Wait) < pausedUntil {
					t.Fatalf("seed %d: a turn in %v is within a pause", seed, v.Wait)
				}
				turns = append(turns, booking{now + int64(v.Wait), cost, v})
			}
		}
		if err := conform(turns, time.Second/time.Duration(calls), float64(tokens)); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// queue books n turns of one token, and returns their verdicts.
func (w *world) queue(t *testing.T, n int) (all []*limiter.Verdict) {
	t.Helper()
	for range n {
		all = append(all, w.check(t, call(1, 10*time.Minute)))
	}
	return all
}

func TestACancelledBatchFreesItsKey(t *testing.T) {
	w := newWorld(t, providerAt(3, 70)) // neither pace is a whole number of nanoseconds
	batch := w.queue(t, 1000)
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(batch)) {
		w.giveBack(t, batch[i])
	}
	w.local.Time.Add(int64(ms))
	w.book(t, call(500, 0), 0)
}

func TestAnEditKeepsBookedTurns(t *testing.T) {
	for calls, want := range map[int]time.Duration{8: 10025 * ms, 20: 9950 * ms} {
		w := newWorld(t, provider)
		w.queue(t, 100) // the last turn is in 9.9 s
		w.apply(t, providerAt(calls, 100))
		w.book(t, call(1, time.Minute), want)
	}
	w := newWorld(t, provider)
	w.queue(t, 100)
	w.apply(t, providerAt(0, 100))
	w.check(t, call(1, time.Minute))
	w.apply(t, provider)
	w.book(t, call(1, time.Minute), 10*time.Second)
}

func TestAnEditStillCutsDebt(t *testing.T) {
	w := newWorld(t, provider)
	debt := call(50_000, 0)
	debt.Intent = bucket.Report
	w.check(t, debt)
	w.apply(t, providerAt(10, 50))
	w.book(t, call(50, time.Minute), time.Second)
}
