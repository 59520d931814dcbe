package shortcut

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/limiter/denial"
	"github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/ring"
)

// An outcome is what the shortcuts have made of one request.
type outcome struct {
	reachedOwner, ownerOnly bool
	status                  bucket.Status
}

// send passes a request through the shortcuts. If it reaches the owner, that responds with a status.
func send(s *Shortcuts, now time.Duration, rule *bucket.Rule, peek bool, said bucket.Status) (o outcome) {
	b := batchOfKey(1, rule, bucket.Status{})
	b.Charges[0].Eventual = true
	b.Items[0] = charge.Item{End: 1, Peek: peek, MayEstimate: !peek, Forwarded: true}
	pass := &Pass{Table: &ring.Table{Members: make([]ring.Member, 2)}, Now: int64(now), Since: now, Leased: true}
	rest := s.Before(pass, b, []int32{0})
	o.reachedOwner, o.ownerOnly = len(rest) > 0, b.Charges[0].OwnerOnly
	if o.reachedOwner {
		b.Items[0].Allowed, b.Statuses[0] = said.Allowed, said
	}
	s.After(pass, int64(now), b, rest)
	o.status = b.Statuses[0]
	return o
}

func TestPeeksChangeNoLaterShortcut(t *testing.T) {
	r := testenv.Rand(t)
	plans := []*bucket.Rule{openQuota(1000), openQuota(5000)}
	responses := []bucket.Status{
		{Allowed: true, Remaining: 900, Reset: time.Hour},
		{Allowed: true, Remaining: 1, Reset: time.Hour},
		{RetryAfter: time.Hour, Reset: time.Hour},
		{RetryAfter: time.Second, Degraded: bucket.Closed},
	}
	for round := range 20 {
		peeked, plain := New(&denial.Table{KeepsAll: round%2 == 0}, nil), New(&denial.Table{KeepsAll: round%2 == 0}, nil)
		now, said := time.Second, responses[round%len(responses)]
		for step := range 200 {
			now += time.Duration(1+r.IntN(10)) * time.Millisecond
			for range r.IntN(3) {
				send(peeked, now, plans[r.IntN(2)], true, responses[r.IntN(len(responses))])
			}
			if r.IntN(15) == 0 {
				said = responses[r.IntN(len(responses))]
			}
			if got, want := send(peeked, now, plans[0], false, said), send(plain, now, plans[0], false, said); got != want {
				t.Fatalf("round %d, step %d: got %+v after peeks, want %+v", round, step, got, want)
			}
		}
	}
}

// A service may peek before its work, and report the cost afterwards. Only peeks are denied then.
func TestTheDenialOfAPeekHoldsForPeeks(t *testing.T) {
	s, rule := New(new(denial.Table), nil), openQuota(10)
	send(s, time.Second, rule, true, bucket.Status{RetryAfter: time.Hour})
	if got := send(s, time.Minute, rule, true, bucket.Status{Degraded: bucket.Closed}); !got.ownerOnly {
		t.Errorf("got %+v, want the peek left to the owner", got)
	}
}
