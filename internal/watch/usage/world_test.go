package usage_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/tap"
	"github.com/weir-io/weir/internal/watch/usage"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A world is limiters with a Counter each, which share their buckets and a clock that the test moves.
type world struct {
	t        testing.TB
	buckets  *chargetest.Buckets
	policies *policy.Snapshot
	names    *label.Namer
	limiters []*limiter.Limiter
	counters []*usage.Counter
	handlers []func(context.Context, []byte) ([]byte, error)
	batch    limiter.Batch
}

func newWorld(t testing.TB, nodes int, memory int64, rate int, texts ...string) *world {
	var docs []*document.Document
	for _, text := range texts {
		doc, err := document.Parse("test.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		docs = append(docs, doc)
	}
	w := &world{t: t, buckets: chargetest.New(32 << 20)}
	w.buckets.Time.Store(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())
	var err error
	if w.policies, _, err = policy.Compile(nil, docs, 1, policy.Secret{1}); err != nil {
		t.Fatal(err)
	}
	w.names = label.New(label.Config{Attributes: []string{"user", "path", "token"}, Secrets: []string{"token"}})
	for range nodes {
		c := usage.New(watch.Config{Memory: memory, Members: w, Namer: w.names, Clock: w.buckets})
		w.counters = append(w.counters, c)
		w.limiters = append(w.limiters, limiter.New(limiter.Config{
			Policies: func() *policy.Snapshot { return w.policies }, Decider: w.buckets, Clock: w.buckets,
			InlineLimits: true, Observer: tap.New(rate, w.names, c),
		}))
	}
	return w
}

func (w *world) Handle(_ string, h func(context.Context, []byte) ([]byte, error)) {
	w.handlers = append(w.handlers, h)
}

func (w *world) Gather(ctx context.Context, _ string, question []byte) (map[string][]byte, map[string]error) {
	answers, failed := map[string][]byte{}, map[string]error{}
	for i, h := range w.handlers {
		// The deadline is left out, because some tests run on the real clock.
		if answer, err := h(context.WithoutCancel(ctx), question); err != nil {
			failed[fmt.Sprint("n", i)] = err
		} else {
			answers[fmt.Sprint("n", i)] = answer
		}
	}
	return answers, failed
}

func request(domain string, pairs ...string) limiter.Request {
	r := limiter.Request{Domain: domain}
	for pair := range slices.Chunk(pairs, 2) {
		r.Attributes = append(r.Attributes, policy.Attribute{Key: pair[0], Value: pair[1]})
	}
	return r
}

// check makes a check several times at a node.
func (w *world) check(node, times int, r limiter.Request) {
	w.batch.Reset()
	for range times {
		w.batch.Requests = append(w.batch.Requests, r)
	}
	w.limiters[node].Check(context.Background(), &w.batch)
}

// pass moves the clock, and has the counters tidy up.
func (w *world) pass(d time.Duration) {
	w.buckets.Time.Add(int64(d))
	for _, c := range w.counters {
		c.Tidy()
	}
}

func (w *world) keys(ctx context.Context, in *weirv1.GetTopKeysRequest) *weirv1.GetTopKeysResponse {
	w.t.Helper()
	out, err := w.counters[0].TopKeys(ctx, in)
	if err != nil {
		w.t.Fatal(err)
	}
	return out
}

// wantKeys compares the top keys with lines of domain/policy, key, checks, denied, error and mode.
func (w *world) wantKeys(ctx context.Context, in *weirv1.GetTopKeysRequest, want ...string) {
	w.t.Helper()
	var got []string
	for _, k := range w.keys(ctx, in).GetKeys() {
		key := strings.TrimPrefix(fmt.Sprint(k.GetKey()), "map")
		got = append(got, fmt.Sprintf("%s/%s %s %d %d ±%d %s",
			k.GetDomain(), k.GetPolicy(), key, k.GetChecks(), k.GetDenied(), k.GetError(), k.GetMode()))
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("TopKeys(%v):\n got %q\nwant %q", in, got, want)
	}
}

func (w *world) wantValues(ctx context.Context, in *weirv1.GetUsageRequest, distinct uint64, want ...string) {
	w.t.Helper()
	out, err := w.counters[0].ByAttribute(ctx, in)
	var got []string
	for _, r := range out.GetRows() {
		got = append(got, fmt.Sprintf("%s %d %d ±%d", r.GetValue(), r.GetChecks(), r.GetDenied(), r.GetError()))
	}
	if err != nil || !slices.Equal(got, want) || out.GetDistinct() != distinct {
		w.t.Errorf("ByAttribute(%v) = %q of %d, %v; want %q of %d", in, got, out.GetDistinct(), err, want, distinct)
	}
}
