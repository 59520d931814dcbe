package accuracy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/tap"
)

const testMemory = 64 << 20 / 100 * 2

// A rig is three limiters with their meters over one store of buckets, on a clock that the test moves.
type rig struct {
	t        testing.TB
	buckets  *chargetest.Buckets
	policies *policy.Snapshot
	epoch    uint64
	nodes    []*member
	random   *rand.Rand
	batch    limiter.Batch
	next     int64                 // when the next round is due
	fault    func(b *charge.Batch) // decides in place of the buckets
}

type member struct {
	*rig
	id       string
	ahead    time.Duration // its clock
	silent   bool
	handlers map[string]func(context.Context, []byte) ([]byte, error)
	meter    *Meter
	limiter  *limiter.Limiter
}

func newRig(t testing.TB, limits string) *rig {
	r := &rig{t: t, buckets: chargetest.New(64 << 20), random: rand.New(rand.NewPCG(1, 2))}
	r.buckets.Time.Store(time.Date(2026, 3, 2, 10, 0, 0, 0, time.UTC).UnixNano())
	r.apply(limits)
	for i := range 3 {
		m := &member{rig: r, id: fmt.Sprint("n", i+1), handlers: map[string]func(context.Context, []byte) ([]byte, error){}}
		policies := func() *policy.Snapshot { return r.policies }
		m.meter = New(Config{
			Config: watch.Config{
				NodeID: m.id, Memory: testMemory, Members: m, Policies: policies, Clock: m,
				Metrics: prometheus.NewRegistry(), Logger: slog.New(slog.DiscardHandler),
			},
			Epoch: func() uint64 { return r.epoch }, Offset: func(int) time.Duration { return 0 },
		})
		m.limiter = limiter.New(limiter.Config{
			Policies: policies, Decider: r, Keys: m.meter.Keys(r.buckets), Reported: m.meter.Reported, Clock: m,
			InlineLimits: true, Observer: tap.New(1, label.New(label.Config{}), m.meter), // nearly all is beyond the budget
		})
		r.nodes = append(r.nodes, m)
	}
	return r
}

// apply gives each user the limits.
func (r *rig) apply(limits string) {
	r.t.Helper()
	doc, err := document.Parse("test", []byte("domain: shop\npolicies: [{name: user, key: [user], limits: ["+limits+"]}]"))
	if err != nil {
		r.t.Fatal(err)
	}
	version := bucket.PolicyVersion(1)
	if r.policies != nil {
		version += r.policies.Version
	}
	if r.policies, _, err = policy.Compile(r.policies, []*document.Document{doc}, version, policy.Secret{}); err != nil {
		r.t.Fatal(err)
	}
}

// Decide takes up to 200 µs.
func (r *rig) Decide(ctx context.Context, b *charge.Batch) {
	r.buckets.Time.Add(r.random.Int64N(100_000))
	if r.fault != nil {
		r.fault(b)
	} else {
		r.buckets.Decide(ctx, b)
	}
	r.buckets.Time.Add(r.random.Int64N(100_000))
}

func (m *member) Now() int64 { return m.buckets.Now() + int64(m.ahead) }

func (m *member) Handle(topic string, h func(context.Context, []byte) ([]byte, error)) {
	m.handlers[topic] = h
}

func (m *member) Gather(ctx context.Context, topic string, question []byte) (map[string][]byte, map[string]error) {
	answers, failed := map[string][]byte{}, map[string]error{}
	for _, o := range m.nodes {
		if o != m && (o.silent || m.silent) {
			failed[o.id] = errors.New("silent")
		} else if a, err := o.handlers[topic](ctx, question); err != nil {
			failed[o.id] = err
		} else {
			answers[o.id] = a
		}
	}
	return answers, failed
}

func request(user string) limiter.Request {
	return limiter.Request{Domain: "shop", Attributes: []policy.Attribute{{Key: "user", Value: user}}}
}

func (r *rig) any() *member { return r.nodes[r.random.IntN(len(r.nodes))] }

// check returns the verdict of the first request.
func (m *member) check(requests ...limiter.Request) *limiter.Verdict {
	m.batch.Reset()
	m.batch.Requests = append(m.batch.Requests, requests...)
	m.limiter.Check(context.Background(), &m.batch)
	return &m.batch.Verdicts[0]
}

// run calls step at random times, rate times a second, and has all nodes try their rounds.
func (r *rig) run(length time.Duration, rate float64, step func()) {
	at := r.buckets.Now()
	for end := at + int64(length); at < end; at += int64(r.random.ExpFloat64() / rate * 1e9) {
		r.buckets.Time.Store(max(at, r.buckets.Now()))
		if at >= r.next {
			for _, i := range r.random.Perm(len(r.nodes)) {
				r.nodes[i].meter.hold(context.Background())
			}
			r.next = at - at%rounds(1) + rounds(1)
		}
		step()
	}
}

// oneUser is a step of run.
func (r *rig) oneUser() { r.any().check(request("7")) }

// counted returns the sums of the metrics over all nodes.
func (r *rig) counted() (t tally) {
	for _, m := range r.nodes {
		l := m.meter.ledger
		t.judged += int64(testutil.ToFloat64(l.judged))
		t.over += int64(testutil.ToFloat64(l.over))
		t.under += int64(testutil.ToFloat64(l.under))
		for why := byStart; why < reasons; why++ {
			t.leftOut[why] += int64(testutil.ToFloat64(l.leftOut[why]))
		}
	}
	return t
}

func (t tally) String() string {
	s := fmt.Sprintf("%d judged, %d over, %d under", t.judged, t.over, t.under)
	for why, n := range t.leftOut {
		if n > 0 {
			s += fmt.Sprintf(", %d %s", n, reasonNames[why])
		}
	}
	return s
}

// forgetful has the owner not count every fiftieth admission.
func (r *rig) forgetful() {
	n := 0
	r.fault = func(b *charge.Batch) {
		r.buckets.Decide(context.Background(), b)
		for i := range b.Charges {
			if !b.Statuses[i].Allowed {
				continue
			}
			if n++; n%50 == 0 {
				c := b.Charges[i]
				c.Intent = bucket.Return
				r.buckets.Decide(context.Background(), &charge.Batch{
					Items: []charge.Item{{End: 1}}, Charges: []bucket.Charge{c}, Statuses: make([]bucket.Status, 1),
				})
			}
		}
	}
}

// lenient has the owner turn a refusal into an admission after every fifty admissions.
func (r *rig) lenient() {
	n := 0
	r.fault = func(b *charge.Batch) {
		r.buckets.Decide(context.Background(), b)
		for i := range b.Items {
			if item := &b.Items[i]; item.Allowed {
				n++
			} else if s := &b.Statuses[item.First]; n >= 50 {
				n, item.Allowed, s.Allowed, s.Receipt = n-50, true, true, bucket.Receipt(r.buckets.Now())
			}
		}
	}
}

func viewOf(r *rig, b *limiter.Batch) *tap.View {
	return &tap.View{Batch: b, Call: limiter.Call{Policies: r.policies, Took: 100 * time.Microsecond}}
}
