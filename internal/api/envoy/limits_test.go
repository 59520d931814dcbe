package envoy_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/envoy"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
)

// manyLimits returns a document in which 128 limits apply to each key.
func manyLimits() string {
	var limits []string
	for i := range 64 {
		limits = append(limits, fmt.Sprintf("{name: l%d, algorithm: fixed_window, rate: 2000/h}", i))
	}
	rest := ", key: [k], limits: [" + strings.Join(limits, ",") + "]}"
	return "domain: edge\npolicies: [{name: a" + rest + ", {name: b" + rest + "]"
}

func TestCallOfTooManyLimitsIsOverTheLimit(t *testing.T) {
	bubble.Run(t, testCallOfTooManyLimitsIsOverTheLimit)
}

func testCallOfTooManyLimitsIsOverTheLimit(t *testing.T) {
	call := caller(t, manyLimits())
	descriptors := slices.Repeat([]*descriptor{of("k", "1")}, 1000)
	descriptors[0] = hits(of("k", "1"), 7) // they have happened, so they count
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	r := call(descriptors...)
	runtime.ReadMemStats(&after)
	mib := (after.TotalAlloc - before.TotalAlloc) >> 20
	if told(r) != "OVER_LIMIT: " || !strings.Contains(string(r.GetRawBody()), "65536 limits") || mib > 8 {
		t.Errorf("got %.40s with the body %q after %d MiB, want at most 8", told(r), r.GetRawBody(), mib)
	}
	if got, want := told(call(of("k", "1"))), "OK: OK 1992 2000/HOUR"; got != want {
		t.Errorf("afterwards: got %s, want %s", got, want)
	}
}

func TestCallWithoutMemoryIsOverTheLimit(t *testing.T) {
	bubble.Run(t, testCallWithoutMemoryIsOverTheLimit)
}

func testCallWithoutMemoryIsOverTheLimit(t *testing.T) {
	node := apitest.Open(t, manyLimits())
	hold := node.Budget.Client(nil).Hold()
	hold.Resize(apitest.RequestMemory)
	defer hold.Release()
	for _, tt := range []struct {
		descriptors []*descriptor
		want        string
	}{
		{slices.Repeat([]*descriptor{of("k", "1")}, 9), "OVER_LIMIT"},
		{[]*descriptor{of("a", strings.Repeat("x", 5000))}, "OVER_LIMIT"},
		{slices.Repeat([]*descriptor{of("k", "1")}, 8), "OK"},
	} {
		r, err := rlsv3.NewRateLimitServiceClient(node.Conn).ShouldRateLimit(t.Context(), &request{Domain: "edge", Descriptors: tt.descriptors})
		if err != nil || r.GetOverallCode().String() != tt.want {
			t.Errorf("%d descriptors: %v, %v; want %s", len(tt.descriptors), r.GetOverallCode(), err, tt.want)
		}
	}
	if got := node.Budget.Shed.At(shed.RequestMemory); got != 2 {
		t.Errorf("%d refusals are counted, want 2", got)
	}
}

// crowded is a cluster in which every request has too many limits for their owner.
type crowded struct{}

func (crowded) Decide(_ context.Context, b *charge.Batch) {
	for i := range b.Items {
		b.Items[i].Err = charge.ErrTooMany
	}
}

func TestCallOfTooManyLimitsForAPeerIsOverTheLimit(t *testing.T) {
	policies := apitest.New(t, edge).Log.Policies
	mux := routes{}
	envoy.New(envoy.Config{Limiter: limiter.New(limiter.Config{Policies: policies, Decider: crowded{}}), Policies: policies}).Mount(mux)
	w := httptest.NewRecorder()
	body := `{"domain":"edge","descriptors":[{"entries":[{"key":"odd","value":"1"}]}]}`
	mux["/json"](w, httptest.NewRequest(http.MethodPost, "/json", strings.NewReader(body)))
	if w.Code != http.StatusTooManyRequests {
		t.Errorf("status %d, want 429: %s", w.Code, w.Body)
	}
}

// routes are the handlers of POST by their path.
type routes map[string]http.HandlerFunc

func (r routes) Handle(path string, methods map[string]http.HandlerFunc) {
	r[path] = methods[http.MethodPost]
}
