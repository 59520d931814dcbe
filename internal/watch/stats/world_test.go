package stats

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/tap"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const shop = `domain: shop
policies:
  - name: live
    key: [user]
    limits: [{name: a, algorithm: fixed_window, rate: 5/d}, {name: b, algorithm: fixed_window, rate: 5/h}]
  - name: trial
    group: trial
    mode: shadow
    key: [user]
    limits: [{name: a, algorithm: fixed_window, rate: 2/d}]
`

const blog = `domain: blog
policies:
  - {name: wide, key: [user], limits: [{name: a, algorithm: token_bucket, rate: 1000000/s, burst: 1000000}]}
`

var start = time.Date(2027, 1, 4, 10, 30, 0, 0, time.UTC)

type handler = func(context.Context, []byte) ([]byte, error)

// members are the handlers of a cluster's nodes, by id.
type members map[string]handler

// A member is one node's view of members.
type member struct {
	all members
	id  string
}

func (m member) Handle(_ string, h handler) { m.all[m.id] = h }

func (m member) Gather(ctx context.Context, _ string, question []byte) (map[string][]byte, map[string]error) {
	answers, failed := map[string][]byte{}, map[string]error{}
	for id, h := range m.all {
		// The deadline is left out, because a stall of the machine would let it pass.
		if answer, err := h(context.WithoutCancel(ctx), question); err != nil {
			failed[id] = err
		} else {
			answers[id] = answer
		}
	}
	return answers, failed
}

// A world is a real limiter with a clock of the test, whose checks a Series counts.
type world struct {
	*Series
	t        testing.TB
	buckets  *chargetest.Buckets
	limiter  *limiter.Limiter
	snapshot *policy.Snapshot
	log      bytes.Buffer
}

// options are what a world may have otherwise.
type options struct {
	id     string
	all    members
	memory int64
	dir    string
	keys   *seal.Keys
}

func newWorld(t testing.TB, o options, documents ...string) *world {
	t.Helper()
	w := &world{t: t, buckets: chargetest.New(64 << 20)}
	w.buckets.Time.Store(start.UnixNano())
	var docs []*document.Document
	for _, text := range documents {
		d, err := document.Parse("test.yaml", []byte(text))
		must(t, err)
		d.Version, docs = 1, append(docs, d)
	}
	var err error
	w.snapshot, _, err = policy.Compile(nil, docs, 1, policy.Secret{1})
	must(t, err)
	if o.all == nil {
		o.all = members{}
	}
	if o.memory == 0 {
		o.memory = 12 << 20
	}
	policies := func() *policy.Snapshot { return w.snapshot }
	w.Series = New(watch.Config{
		Memory: o.memory, Members: member{o.all, o.id}, Policies: policies, Clock: w.buckets,
		Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
	}, o.dir, o.keys)
	w.limiter = limiter.New(limiter.Config{ // a budget of 1 check a second shows that the sample does not matter
		Policies: policies, Decider: w.buckets, Keys: w.buckets, Clock: w.buckets, InlineLimits: true,
		Observer: tap.New(1, label.New(label.Config{}), w.Series),
	})
	return w
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (w *world) wait(d time.Duration) { w.buckets.Time.Add(int64(d)) }

func request(domain, user string) limiter.Request {
	return limiter.Request{Domain: domain, Attributes: []policy.Attribute{{Key: "user", Value: user}}}
}

// check decides the requests so many times, in one batch.
func (w *world) check(times int, requests ...limiter.Request) {
	b := &limiter.Batch{}
	for range times {
		b.Requests = append(b.Requests, requests...)
	}
	w.limiter.Check(w.t.Context(), b)
}

func (w *world) stats(req *weirv1.GetStatsRequest) *weirv1.GetStatsResponse {
	w.t.Helper()
	res, err := w.Stats(w.t.Context(), req)
	must(w.t, err)
	return res
}

func (w *world) checks(window string) uint64 {
	w.t.Helper()
	return w.stats(&weirv1.GetStatsRequest{Window: window}).GetTotals().GetChecks()
}

// usage returns the rows as "value checks/denied".
func (w *world) usage(ctx context.Context, by, window string) string {
	w.t.Helper()
	res, err := w.Usage(ctx, &weirv1.GetUsageRequest{By: by, Window: window})
	must(w.t, err)
	var rows []string
	for _, r := range res.GetRows() {
		rows = append(rows, fmt.Sprintf("%s %d/%d", r.GetValue(), r.GetChecks(), r.GetDenied()))
	}
	return fmt.Sprint(rows)
}

func text(c *weirv1.CheckCounts) string {
	return fmt.Sprintf("checks %d allowed %d denied %d errors %d degraded %d shadow %d",
		c.GetChecks(), c.GetAllowed(), c.GetDenied(), c.GetErrors(), c.GetDegraded(), c.GetShadowDenied())
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}
