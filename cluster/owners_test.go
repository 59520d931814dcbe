package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/bubble"
)

// startLimiters starts two nodes that own half of the partitions each, with a limiter on
// each of them.
func startLimiters(t *testing.T, text string) []*limiter.Limiter {
	t.Helper()
	doc, err := document.Parse("test.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	snapshot, _, err := policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{7})
	if err != nil {
		t.Fatal(err)
	}
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(p int) int { return p % 2 }))
	var limiters []*limiter.Limiter
	for _, m := range members {
		limiters = append(limiters, limiter.New(limiter.Config{
			Policies: func() *policy.Snapshot { return snapshot }, Decider: m, Keys: m, CheckTimeout: 5 * time.Second, Clock: m.clock,
		}))
	}
	return limiters
}

func user(i int) limiter.Request {
	return limiter.Request{Domain: "d", Attributes: []policy.Attribute{{Key: "user", Value: fmt.Sprint("u", i)}}}
}

// check decides one request.
func check(t *testing.T, l *limiter.Limiter, r limiter.Request) limiter.Verdict {
	t.Helper()
	b := &limiter.Batch{Requests: []limiter.Request{r}}
	if l.Check(t.Context(), b); b.Verdicts[0].Err != nil {
		t.Fatal(b.Verdicts[0].Err)
	}
	return b.Verdicts[0]
}

const hundredADay = `domain: d
policies:
  - name: user
    key: [user]
    limits: [{algorithm: fixed_window, rate: 100/366d}]
`

// Sets, reports, refunds and reservations mean the same whichever node is asked and
// whichever nodes own the buckets.
func TestRequestsAcrossOwners(t *testing.T) {
	for _, algorithm := range []string{"fixed_window", "sliding_window", "sliding_log", "token_bucket", "leaky_bucket"} {
		bubble.Subtest(t, algorithm, func(t *testing.T) {
			requestsAcrossOwners(t, strings.Replace(hundredADay, "fixed_window", algorithm, 1))
		})
	}
}

func requestsAcrossOwners(t *testing.T, text string) {
	limiters := startLimiters(t, text)
	const users = 12 // on both nodes, but for one run in 2,000
	left := func(what string, want int64) {
		t.Helper()
		for i := range users {
			r := user(i)
			r.Peek = true
			for n, l := range limiters {
				if v := check(t, l, r); v.Limits[0].Remaining != want || v.Limits[0].Window(0) != 366*24*time.Hour {
					t.Errorf("%s: node %d says that %d remain of user %d in %v, want %d", what, n, v.Limits[0].Remaining, i, v.Limits[0].Window(0), want)
				}
			}
		}
	}
	set := &limiter.Batch{Together: true}
	for i := range users {
		r := user(i)
		r.Hits = 60
		set.Requests = append(set.Requests, r)
	}
	limiters[0].Check(t.Context(), set)
	left("a set that fits", 40)
	set.Requests[users-1].Hits = 41
	for i := range users - 1 {
		set.Requests[i].Hits = 1
	}
	limiters[1].Check(t.Context(), set)
	for i := range set.Verdicts {
		if v := &set.Verdicts[i]; v.Err != nil || v.Allowed != (i < users-1) || v.Limits[0].Remaining != 40 {
			t.Errorf("request %d of a set that is refused: %+v", i, v)
		}
	}
	left("a set of which one does not fit", 40)

	for i := range users {
		r := user(i)
		r.Intent, r.Hits = bucket.Report, 70
		check(t, limiters[i%2], r)
	}
	left("reports of more than there is", 0)
	for i := range users {
		r := user(i)
		r.Intent, r.Hits = bucket.Return, 80
		check(t, limiters[i/2%2], r)
	}
	left("refunds by key", 50)

	for i := range users {
		r := user(i)
		r.Reserve, r.Hits = true, 30
		v := check(t, limiters[i%2], r)
		if err := limiters[i/2%2].Settle(t.Context(), v.AppendReservation(nil), 10+40*int64(i%2)); err != nil {
			t.Error(err)
		}
		r = user(i)
		r.Intent, r.Hits = bucket.Return, 40*int64(i%2)
		if r.Hits > 0 {
			check(t, limiters[0], r)
		}
	}
	left("reservations settled", 40)
}
