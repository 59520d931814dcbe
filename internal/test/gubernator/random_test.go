package compare

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	guber "github.com/gubernator-io/gubernator/v2"
	"google.golang.org/protobuf/proto"
)

var (
	seed  = flag.Uint64("seed", 1, "of the random calls")
	calls = flag.Int("calls", 2000, "how many random calls to compare")
)

// A client asks about one limit, and knows what Gubernator said last. It makes no call after which the
// counts of the products differ, as docs/protocols.md lists them.
type client struct {
	request *guber.RateLimitReq
	known   bool // Gubernator has the key
	refused bool // its token bucket has refused hits while nothing remained
	used    int64
}

func newClient(r *rand.Rand, i int) *client {
	q := &guber.RateLimitReq{
		Name: []string{"requests_per_day", "uploads: größe", "a:leaky"}[r.IntN(3)], UniqueKey: fmt.Sprint("account:", i),
		Algorithm: guber.Algorithm(r.IntN(2)), Limit: 1 + r.Int64N(30), Duration: (24 + r.Int64N(100)) * time.Hour.Milliseconds(),
	}
	switch {
	case q.GetAlgorithm() == guber.Algorithm_LEAKY_BUCKET:
		q.Burst = r.Int64N(2) * r.Int64N(40)
	case r.IntN(3) == 0:
		q.Behavior = guber.Behavior_DURATION_IS_GREGORIAN
		q.Duration = []int64{guber.GregorianDays, guber.GregorianMonths, guber.GregorianYears}[r.IntN(3)]
	}
	return &client{request: q}
}

func (c *client) window() bool { return c.request.GetAlgorithm() == guber.Algorithm_TOKEN_BUCKET }

func (c *client) next(r *rand.Rand) *guber.RateLimitReq {
	most, used := cmp.Or(c.request.GetBurst(), c.request.GetLimit()), c.used
	if c.known && c.window() && r.IntN(10) == 0 {
		c.request.Limit = max(used, 1) + r.Int64N(20)
	}
	q := proto.Clone(c.request).(*guber.RateLimitReq)
	q.Behavior |= guber.Behavior(r.IntN(2)) // NO_BATCHING; with GLOBAL, Gubernator would repeat a reset later
	switch n := r.IntN(20); {
	case !c.known:
		q.Hits = 1 + r.Int64N(most)
	case n < 2:
	case n < 4:
		q.Hits = -r.Int64N(max(used, 1))
	case n < 6:
		q.Hits, q.Behavior = r.Int64N(2*most), q.GetBehavior()|guber.Behavior_DRAIN_OVER_LIMIT
	case n < 8:
		q.Hits, q.Behavior = r.Int64N(most+2), q.GetBehavior()|guber.Behavior_RESET_REMAINING
	case n < 10:
		q.Hits = r.Int64N(2 * most)
	default:
		q.Hits = 1 + r.Int64N(3)
	}
	return q
}

// learn notes Gubernator's answer, and returns that which weir must give: the same, except for listed differences.
func (c *client) learn(q *guber.RateLimitReq, a *guber.RateLimitResp) *guber.RateLimitResp {
	want, most := proto.Clone(a).(*guber.RateLimitResp), cmp.Or(q.GetBurst(), q.GetLimit())
	hits, before, reset := q.GetHits(), most-c.used, guber.HasBehavior(q.GetBehavior(), guber.Behavior_RESET_REMAINING)
	c.known, c.used = true, most-a.GetRemaining()
	switch {
	case !c.window():
		if a.GetStatus() == guber.Status_OVER_LIMIT && !reset { // its time is that of before a drain
			want.ResetTime += (before - a.GetRemaining()) * (q.GetDuration() / q.GetLimit())
		}
	case reset:
		c.known, c.refused = false, false
	case hits == 0 && before == 0:
		want.Status = guber.Status_OVER_LIMIT
	case c.refused && hits <= before: // Gubernator has taken the hits
		want.Status = guber.Status_UNDER_LIMIT
	case hits > 0 && before == 0:
		c.refused = true
	}
	return want
}

// Gubernator gets the requests one by one, and any node of weir gets them in batches, in which a key comes often.
func TestRandomCalls(t *testing.T) {
	theirs, nodes, r := startGubernator(t), startWeir(t, 3), rand.New(rand.NewPCG(*seed, 0))
	clients := make([]*client, *calls/10+5)
	for i := range clients {
		clients[i] = newClient(r, i)
	}
	var compared, refused, listed int
	for call := range *calls {
		var requests []*guber.RateLimitReq
		var want []*guber.RateLimitResp
		for range 1 + r.IntN(20) {
			c := clients[call/10+r.IntN(5)]
			q := c.next(r)
			a := theirs.ask(t, q)[0]
			if requests, want = append(requests, q), append(want, c.learn(q, a)); !proto.Equal(a, want[len(want)-1]) {
				listed++
			}
		}
		for i, got := range nodes[r.IntN(len(nodes))].ask(t, requests...) {
			if !same(got, want[i]) {
				t.Fatalf("call %d of seed %d, request %d: %v\nweir:       %v\nGubernator: %v", call, *seed, i, requests[i], got, want[i])
			}
			compared, refused = compared+1, refused+int(got.GetStatus())
		}
	}
	t.Logf("%d answers compared, %d of them refusals; %d differ as listed", compared, refused, listed)
}

// same reports whether two answers are equal. The products are asked one after the other, so times may differ a little.
func same(a, b *guber.RateLimitResp) bool {
	apart := time.Duration(a.GetResetTime()-b.GetResetTime()) * time.Millisecond
	return a.GetStatus() == b.GetStatus() && a.GetLimit() == b.GetLimit() && a.GetRemaining() == b.GetRemaining() &&
		a.GetError() == b.GetError() && apart.Abs() < 5*time.Second
}
