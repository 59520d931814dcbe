package limiter_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// allShare has limits that all checks of all domains share.
const allShare = `
domain: "*"
policies:
  - name: all
    key: []
    limits:
      - {name: hits, algorithm: fixed_window, rate: 1000000/d}
      - {name: tokens, algorithm: fixed_window, rate: 1000000/d, cost: {attribute: tokens}}`

// A modelCheck has all that tells checks apart.
type modelCheck struct {
	id           uint64
	hits, tokens int64
	domain       string
	from, to     string
}

// changed returns a check that differs from c in one way.
func (c modelCheck) changed(random *rand.Rand) modelCheck {
	switch random.IntN(7) {
	case 0:
		c.id++
	case 1:
		c.hits = []int64{0, 1, 2, 900}[random.IntN(4)]
	case 2:
		c.tokens++
	case 3:
		c.domain += "x"
	case 4:
		c.from, c.to = c.to, c.from
	case 5:
		c.from, c.to = c.from+c.to, ""
	case 6:
		c.to += "x"
	}
	return c
}

// attempt returns one of the requests that stand for c.
func (c modelCheck) attempt(random *rand.Rand, inline *limiter.Inline) limiter.Request {
	address := []string{"2001:db8::1", "2001:DB8:0::1"}[random.IntN(2)]
	pairs := []string{"tokens", strconv.FormatInt(c.tokens, 10), "client_ip", address}
	if c.from != "" {
		pairs = append(pairs, "from", c.from)
	}
	if c.to != "" {
		pairs = append(pairs, "to", c.to)
	}
	r := request(c.domain, pairs...)
	random.Shuffle(len(r.Attributes), func(i, j int) { r.Attributes[i], r.Attributes[j] = r.Attributes[j], r.Attributes[i] })
	if inline != nil {
		r.Attributes, r.Inline = nil, inline
	}
	r.CheckID, r.Hits, r.Free = c.id, c.hits, c.hits == 0
	if c.hits == 1 {
		r.Hits = random.Int64N(2)
	}
	key := strconv.Itoa(random.Int())
	switch random.IntN(5) {
	case 0:
		r.CheckAge = 0.3
	case 1:
		r.Describe = true
	case 2:
		r.Age, r.IdempotencyKey = 1, key
	case 3: // the late report of weir's clients
		r.Age, r.IdempotencyKey, r.Requests, r.Hits, r.Free = 1, key, 1, c.hits, false
	}
	return r
}

// The model is a set of checks, each of which counts once.
func TestIDStandsForOneCheck(t *testing.T) {
	const quota = 1_000_000
	for seed := range uint64(100) {
		random, w := rand.New(rand.NewPCG(seed, 0)), newWorld(t, allShare)
		checks := []modelCheck{{id: random.Uint64(), hits: 1, tokens: 5, domain: "d", from: "a", to: "b"}}
		for range 6 {
			checks = append(checks, checks[random.IntN(len(checks))].changed(random))
		}
		peek := request("d")
		peek.NoHits, peek.Peek = true, true
		if seed%4 == 0 {
			peek.Inline = &limiter.Inline{
				Name: "hits", Key: "k", Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: quota, Period: time.Hour},
			}
			for i, c := range checks {
				checks[i] = modelCheck{id: c.id, hits: c.hits, domain: "d"}
			}
		}
		counted, used := map[modelCheck]bool{}, map[string]int64{}
		for range 5 { // at most 16 attempts share a take
			b := &limiter.Batch{Together: random.IntN(2) == 0}
			for range 1 + random.IntN(3) {
				c := checks[random.IntN(len(checks))]
				b.Requests = append(b.Requests, c.attempt(random, peek.Inline))
				if !counted[c] {
					used["hits"] += c.hits
					used["tokens"] += c.tokens
				}
				counted[c] = true
			}
			w.Check(t.Context(), b)
			for i := range b.Verdicts {
				if v := &b.Verdicts[i]; v.Reason != limiter.OK {
					t.Fatalf("seed %d: %+v got %q, %v; want ok", seed, b.Requests[i], v.Reason, v.Err)
				}
			}
			for _, s := range w.check(t, peek).Limits {
				if got, want := quota-s.Remaining, used[s.Limit.Name]; got != want {
					t.Fatalf("seed %d: %d %s are used by %+v, want %d", seed, got, s.Limit.Name, counted, want)
				}
			}
		}
	}
}

// With another digest, attempts through nodes of two releases would count twice without a mark.
func TestDigestNeverChanges(t *testing.T) {
	w, got := newWorld(t, allShare), uint32(0)
	w.Limiter = limiter.New(limiter.Config{
		Policies: w.snapshot.Load, Clock: w.local,
		Decider: scripted{answer: func(ctx context.Context, b *charge.Batch) {
			got = b.Charges[0].CheckDigest
			w.local.Decide(ctx, b)
		}},
	})
	r := request("d", "tokens", "5", "client_ip", "2001:DB8:0::1", "note", strings.Repeat("x", 2000))
	r.CheckID = 7
	w.check(t, r)
	if want := uint32(2088820787); got != want {
		t.Errorf("got the digest %d, want %d", got, want)
	}
}

func TestCustomersWithOneIDShareTheirCap(t *testing.T) {
	w := newWorld(t, "domain: d\npolicies: [{name: cap, key: [], limits: [{algorithm: fixed_window, rate: 10/d}]}]")
	for i := range 30 {
		r, want := request("d", "user", fmt.Sprint(i)), limiter.OK
		r.CheckID = 7
		if i >= 10 {
			want = limiter.Limited
		}
		if got := w.check(t, r).Reason; got != want {
			t.Fatalf("customer %d got %v, want %v", i, got, want)
		}
	}
}

func TestCheckIDReachesShortMeteredLimits(t *testing.T) {
	w := newWorld(t, "domain: d\npolicies: [{name: p, key: [user], meter: true, limits: [{algorithm: token_bucket, rate: 10/s}]}]")
	r := request("d", "user", "ann")
	r.CheckID = 7
	w.check(t, r)
	r.CheckAge = 0.3
	if got := 10 - w.check(t, r).Limits[0].Remaining; got != 1 {
		t.Errorf("two attempts took %d hits, want 1", got)
	}
}

func TestLateReportMatchesAfterAnEditOfItsCost(t *testing.T) {
	w, r := newWorld(t, oneLimit("{name: l, algorithm: fixed_window, rate: 10/d, cost: 2}")), request("d", "user", "ann")
	r.CheckID = 7
	w.check(t, r)
	w.apply(t, oneLimit("{name: l, algorithm: fixed_window, rate: 10/d, cost: 3}"))
	r.Age, r.IdempotencyKey = 1, "k"
	if got := 10 - w.check(t, r).Limits[0].Remaining; got != 2 {
		t.Errorf("the check and its report took %d hits, want 2", got)
	}
}

func TestAttemptsAllocateNothing(t *testing.T) {
	w := newWorld(t, oneLimit("{algorithm: fixed_window, rate: 1000/d}, {algorithm: concurrency, permits: 1, ttl: 1s}"))
	r := request("d", "user", "ann", "note", strings.Repeat("x", 2000))
	ctx, b := t.Context(), &limiter.Batch{Requests: []limiter.Request{r}}
	if n := testing.AllocsPerRun(100, func() {
		w.local.Time.Add(int64(time.Second))
		b.Requests[0].CheckID++
		w.Check(ctx, b)
		w.Check(ctx, b)
	}); n != 0 || !b.Verdicts[0].Allowed {
		t.Errorf("%v allocations, allowed %v; want 0 and true", n, b.Verdicts[0].Allowed)
	}
}
