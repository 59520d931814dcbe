package limiter_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

const start = int64(1_700_000_000) * int64(time.Second)

// A world is a limiter over one store, with a clock that stands still.
type world struct {
	*limiter.Limiter
	local    *chargetest.Buckets
	registry *prometheus.Registry
	snapshot atomic.Pointer[policy.Snapshot]
	version  bucket.PolicyVersion
}

func newWorld(t testing.TB, documents ...string) *world {
	t.Helper()
	w := &world{local: chargetest.New(256 << 20), registry: prometheus.NewRegistry()}
	w.local.Time.Store(start)
	w.apply(t, documents...)
	w.Limiter = limiter.New(limiter.Config{
		Policies: w.snapshot.Load, Decider: w.local, Keys: w.local, CheckTimeout: time.Second, Clock: w.local, Metrics: w.registry, InlineLimits: true,
	})
	return w
}

// apply makes documents all the policies there are.
func (w *world) apply(t testing.TB, documents ...string) {
	t.Helper()
	w.version++
	var docs []*document.Document
	for _, text := range documents {
		d, err := document.Parse("test.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		d.Version = w.version
		docs = append(docs, d)
	}
	s, _, err := policy.Compile(w.snapshot.Load(), docs, w.version, policy.Secret{1})
	if err != nil {
		t.Fatal(err)
	}
	w.snapshot.Store(s)
}

func request(domain string, pairs ...string) limiter.Request {
	r := limiter.Request{Domain: domain}
	for i := 0; i < len(pairs); i += 2 {
		r.Attributes = append(r.Attributes, policy.Attribute{Key: pairs[i], Value: pairs[i+1]})
	}
	return r
}

// check decides one request.
func (w *world) check(t testing.TB, r limiter.Request) *limiter.Verdict {
	t.Helper()
	b := &limiter.Batch{Requests: []limiter.Request{r}}
	w.Check(t.Context(), b)
	if len(b.Verdicts) != 1 {
		t.Fatalf("%d verdicts for one request", len(b.Verdicts))
	}
	return &b.Verdicts[0]
}
