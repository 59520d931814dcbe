package fallback

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/limiter/denial"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/slow"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	twoPerMinute  = "{algorithm: token_bucket, rate: 2/m}"
	fivePerMinute = "{algorithm: token_bucket, rate: 5/m}"
	onePermit     = "{algorithm: concurrency, permits: 1, ttl: 1m}"
)

// compile returns a policy with one limit for each user, under a secret.
func compile(t *testing.T, limit string, secret byte) *policy.Snapshot {
	t.Helper()
	return compilePolicies(t, "{name: a, key: [user], limits: ["+limit+"]}", secret)
}

func compilePolicies(t *testing.T, policies string, secret byte) *policy.Snapshot {
	t.Helper()
	docs, err := document.ParseAll("shop.yaml", []byte("{domain: shop, policies: ["+policies+"]}"))
	if err != nil {
		t.Fatal(err)
	}
	snapshot, _, err := policy.Compile(nil, docs, 1, policy.Secret{secret})
	if err != nil {
		t.Fatal(err)
	}
	return snapshot
}

// A program has a Limiter, and the limiter of a node that it watches. Both have the same policies at first.
type program struct {
	*Limiter
	t     *testing.T
	clock *chargetest.Buckets
	node  *limiter.Limiter
}

func newProgram(t *testing.T, limit string) *program {
	own, buckets := compile(t, limit, 1), chargetest.New(0)
	buckets.Time.Store(time.Date(2025, 3, 13, 12, 0, 0, 0, time.UTC).UnixNano())
	policies := func() *policy.Snapshot { return own }
	cluster := recorder{buckets, &denial.Table{KeepsAll: true}}
	l := New(Config{Own: policies, Clock: buckets, Denials: cluster.denials})
	return &program{l, t, buckets, limiter.New(limiter.Config{Policies: policies, Decider: cluster, Keys: buckets, Clock: buckets})}
}

// A recorder fills a table of denials as a cluster does. The tests of package node have a real one.
type recorder struct {
	*chargetest.Buckets
	denials *denial.Table
}

func (r recorder) Decide(ctx context.Context, b *charge.Batch) {
	r.Buckets.Decide(ctx, b)
	for _, it := range b.Items {
		for i := it.First; i < it.End; i++ {
			r.denials.Record(r.Now(), &b.Charges[i], &b.Statuses[i], it.Peek)
		}
	}
}

func (p *program) attach(policies *policy.Snapshot) {
	p.Attach(Instance{Active: func() (*policy.Snapshot, policy.Records) { return policies, nil }})
}

func request(user string) *weirv1.CheckRequest {
	return &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: user}}}
}

// atNode sends a request to the node, and wants it allowed or not.
func (p *program) atNode(r *weirv1.CheckRequest, want bool) *weirv1.CheckResponse {
	p.t.Helper()
	f, got := codec.NewFrame(codec.Batch, nil), new(weirv1.CheckResponse)
	defer f.Release()
	f.AddRequest(r)
	p.node.Check(p.t.Context(), &f.Batch)
	f.CopyVerdict(got, 0)
	if got.GetAllowed() != want {
		p.t.Fatalf("the node returns %v for %v, want allowed: %v", got, r, want)
	}
	return got
}

func (p *program) check(user string) *weirv1.CheckResponse {
	return p.Check([]*weirv1.CheckRequest{request(user)}, false)[0]
}

// wantAllowed sends ten checks of a user to the Limiter, and wants some of them allowed.
func (p *program) wantAllowed(user string, want int) {
	p.t.Helper()
	got := 0
	for range 10 {
		if p.check(user).GetAllowed() {
			got++
		}
	}
	if got != want {
		p.t.Errorf("%d checks of %s were allowed, want %d", got, user, want)
	}
}

func TestLimiterUsesTheLastActivePoliciesOrElseItsOwn(t *testing.T) {
	p := newProgram(t, twoPerMinute)
	p.wantAllowed("before an instance", 2)
	p.attach(nil)
	p.wantAllowed("before the instance has policies", 2)
	p.attach(compile(t, fivePerMinute, 2))
	p.Detach()
	p.wantAllowed("between two instances", 5)
	p.attach(nil)
	p.wantAllowed("before the next instance has policies", 5)
}

func TestADenialOfTheNodeLastsUntilItsRetryTime(t *testing.T) {
	p := newProgram(t, twoPerMinute)
	p.atNode(request("ann"), true)
	p.atNode(request("ann"), true)
	retry := time.Duration(p.atNode(request("ann"), false).GetRetryAfter() * float64(time.Second))
	p.wantAllowed("bob", 2)
	p.clock.Time.Add(int64(retry - time.Second))
	if got := p.check("ann"); got.GetAllowed() || got.GetRetryAfter() != 1 {
		t.Errorf("a second before the retry time: %v, want a denial for that second", got)
	}
	p.clock.Time.Add(int64(time.Second))
	p.wantAllowed("ann", 2) // the denied check has taken nothing
}

func TestADenialOfManyHitsDoesNotDenyFewer(t *testing.T) {
	p := newProgram(t, fivePerMinute)
	four := request("ann")
	four.Hits = 4
	p.atNode(four, true)
	p.atNode(four, false)
	if got := p.Check([]*weirv1.CheckRequest{four}, false)[0]; got.GetAllowed() {
		t.Errorf("four hits: %v, want a denial", got)
	}
	p.wantAllowed("ann", 5)
}

func TestADenialOfAConcurrencyLimitDoesNotOutlastARelease(t *testing.T) {
	p := newProgram(t, onePermit)
	permit := p.atNode(request("ann"), true).GetPermit()
	p.atNode(request("ann"), false)
	if released, err := p.node.Release(t.Context(), [][]byte{permit}); released != 1 || err != nil {
		t.Fatalf("Release = %d, %v", released, err)
	}
	p.wantAllowed("ann", 1)
}

func TestAPermitOutlastsAChangeOfTheSecret(t *testing.T) {
	p := newProgram(t, onePermit)
	old := p.check("ann").GetPermit()
	p.attach(compile(t, onePermit, 2))
	current := p.check("bob").GetPermit()
	for name, permit := range map[string][]byte{"old": old, "current": current} {
		if ttl := p.Renew(permit); ttl != time.Minute {
			t.Errorf("the %s permit is renewed for %v, want a minute", name, ttl)
		}
		if first, second := p.Release(permit), p.Release(permit); !first || second {
			t.Errorf("two releases of the %s permit return %v and %v, want true and false", name, first, second)
		}
	}
	p.wantAllowed("bob", 1)
}

func TestLimiterFollowsTheFailMode(t *testing.T) {
	for _, c := range []struct {
		fields string
		want   int
		reason weirv1.Reason // of the last verdict
	}{
		{"fail_mode: local", 2, weirv1.Reason_REASON_LIMITED},
		{"fail_mode: open", 10, weirv1.Reason_REASON_OK},
		{"fail_mode: closed", 0, weirv1.Reason_REASON_UNAVAILABLE},
		{"partition_mode: strict", 0, weirv1.Reason_REASON_UNAVAILABLE},
		{"fail_mode: closed, mode: shadow", 10, weirv1.Reason_REASON_NO_POLICY},
		{"fail_mode: open}, {name: b, key: [user], limits: [" + fivePerMinute + "]", 5, weirv1.Reason_REASON_LIMITED},
	} {
		t.Run(c.fields, func(t *testing.T) {
			p := newProgram(t, twoPerMinute)
			p.attach(compilePolicies(t, "{name: a, key: [user], limits: ["+twoPerMinute+"], "+c.fields+"}", 1))
			p.wantAllowed("ann", c.want)
			if got := p.check("ann"); got.GetReason() != c.reason {
				t.Errorf("got %v, want the reason %v", got, c.reason)
			}
		})
	}
}

func TestLimiterHasAsMuchMemoryAsItsNode(t *testing.T) {
	own := compile(t, "{rate: 5/h}", 1)
	p := &program{Limiter: New(Config{Own: func() *policy.Snapshot { return own }, BucketMemory: 4 << 20, Denials: new(denial.Table)}), t: t}
	for i := range 15_000 {
		if got := p.check(strconv.Itoa(i)); !got.GetAllowed() || got.GetDegraded() {
			t.Fatalf("the first request of user %d got %v", i, got)
		}
	}
}

func TestALargerBucketMemoryHoldsMoreKeysWithoutAVerdict(t *testing.T) {
	slow.Only(t)
	own := compile(t, twoPerMinute, 1)
	cfg := Config{Own: func() *policy.Snapshot { return own }, BucketMemory: 256 << 20, Clock: chargetest.New(0), Denials: new(denial.Table)}
	p := &program{Limiter: New(cfg)}
	for user := range 600_000 {
		if got := p.check(strconv.Itoa(user)); !got.GetAllowed() {
			t.Fatalf("the first check of user %d: %v", user, got)
		}
	}
}
