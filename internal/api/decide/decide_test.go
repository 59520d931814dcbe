package decide_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/decide"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

const policies = `domain: site
policies:
  - name: per-address
    match: {path: /v1/orders/**}
    key: [client_ip]
    limits: [{name: hour, algorithm: fixed_window, rate: 3/1h}, {name: burst, algorithm: token_bucket, rate: 1/s, burst: 5}]
  - name: by-key
    match: {path: /key}
    key: [api_key]
    limits: [{algorithm: sliding_log, rate: 1/1m}]
  - name: by-host
    match: {host: shop.example, method: POST}
    key: []
    limits: [{algorithm: sliding_log, rate: 1/1m}]
  - name: priced
    match: {path: /priced}
    key: []
    limits: [{algorithm: fixed_window, rate: 9/1h, cost: {attribute: tokens}}]
  - name: watched
    mode: shadow
    key: [client_ip]
    limits: [{algorithm: fixed_window, rate: 1/1h}]
  - name: none
    match: {path: /none}
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
`

// server answers questions by the policies above, for proxies on loopback.
func server(t *testing.T, gate *admission.Gate) (*apitest.Node, http.Handler) {
	node := apitest.New(t, policies)
	return node, decide.New(decide.Config{Limiter: node.Limiter, Gate: gate, Proxies: httpattr.Loopback})
}

// ask asks as a proxy does; headers are names and values in turn.
func ask(h http.Handler, query string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, "/v1/decide?"+query, strings.NewReader("ignored"))
	r.RemoteAddr = "127.0.0.1:4711"
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func TestDecide(t *testing.T) {
	node, h := server(t, nil)
	for i, c := range []struct {
		forwarded, uri string // X-Forwarded-For and -Uri
		status         int
		limit, retry   string // RateLimit and Retry-After
	}{
		{"203.0.113.7", "/v1/orders/7?page=1", 200, `"per-address/hour";r=2;t=2800;a=2;w=2800, "per-address/burst";r=4;t=1;a=4;w=4`, ""},
		{"198.51.100.9, 203.0.113.7", "/v1//%6frders/8", 200, `"per-address/hour";r=1;t=2800;a=1;w=2800, "per-address/burst";r=3;t=1;a=3;w=3`, ""},
		{"203.0.113.7, 127.0.0.1", "/v1;x/orders/9", 200, `"per-address/hour";r=0;t=2800;a=0;w=2800, "per-address/burst";r=2;t=1;a=2;w=2`, ""},
		{"203.0.113.7", "/v1/orders/7", 429, `"per-address/hour";r=0;t=2800;a=0;w=2800, "per-address/burst";r=2;t=1;a=2;w=2`, "2800"},
		{"203.0.113.8", "/v1/orders/7", 200, `"per-address/hour";r=2;t=2800;a=2;w=2800, "per-address/burst";r=4;t=1;a=4;w=4`, ""},
		{"203.0.113.7", "/elsewhere", 200, "", ""}, // the shadow policy is not shown
		{"203.0.113.7", "/none", 429, `"none";r=0;a=0`, ""},
	} {
		w := ask(h, "domain=site", "X-Forwarded-For", c.forwarded, "X-Forwarded-Uri", c.uri, "X-Forwarded-Method", "GET")
		if got := w.Header(); w.Code != c.status || got.Get("RateLimit") != c.limit || got.Get("Retry-After") != c.retry {
			t.Errorf("question %d: %d, RateLimit %s, Retry-After %q\nwant %d, %s, %q", i+1, w.Code, got.Get("RateLimit"), got.Get("Retry-After"), c.status, c.limit, c.retry)
		}
	}
	// A client that waits as long as Retry-After says is admitted.
	node.Buckets.Time.Add(int64(2800 * time.Second))
	if w := ask(h, "domain=site", "X-Forwarded-For", "203.0.113.7", "X-Forwarded-Uri", "/v1/orders/7"); w.Code != 200 {
		t.Errorf("after Retry-After: %d", w.Code)
	}
}

func TestDenial(t *testing.T) {
	_, h := server(t, nil)
	key := []string{"X-Forwarded-Uri", "/key", "X-Api-Key", "k1"}
	if w := ask(h, "domain=site&header.api_key=X-Api-Key&deny=403", key...); w.Code != 200 {
		t.Fatalf("first: %d %s", w.Code, w.Body)
	}
	w := ask(h, "domain=site&header.api_key=x-api-key&deny=403&legacy=1", key...)
	var p struct {
		Type   string
		Status int
		Broken []string `json:"violated-policies"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil {
		t.Fatal(err)
	}
	if w.Code != 403 || p.Status != 403 || !strings.HasSuffix(p.Type, "#quota-exceeded") || strings.Join(p.Broken, " ") != "by-key" ||
		w.Header().Get("X-Ratelimit-Limit") != "1" || w.Header().Get("Retry-After") != "60" {
		t.Errorf("%d %v %s", w.Code, w.Header(), w.Body)
	}
	// Without the field the policy does not apply; an attribute of the query is as good as one.
	if w := ask(h, "domain=site&header.api_key=X-Api-Key", "X-Forwarded-Uri", "/key"); w.Code != 200 {
		t.Errorf("without the field: %d", w.Code)
	}
	if w := ask(h, "domain=site&attr.api_key=k1", "X-Forwarded-Uri", "/key"); w.Code != 429 {
		t.Errorf("with an attribute of the query: %d", w.Code)
	}
	for _, want := range []int{200, 429} {
		if w := ask(h, "domain=site", "X-Forwarded-Method", "POST", "X-Forwarded-Host", "Shop.Example:443"); w.Code != want {
			t.Errorf("by host: %d, want %d", w.Code, want)
		}
	}
}

// A request with a malformed or ambiguous path or key is refused, with the
// status that the query asks for in deny: a proxy that treats only 403 as a denial would
// let a 400 pass.
func TestWhatCannotBeToldApart(t *testing.T) {
	_, h := server(t, nil)
	for _, headers := range [][]string{
		{"X-Forwarded-Uri", "/v1/%zz"},
		{"X-Forwarded-Uri", "/v1/orders/../../x"},
		{"X-Forwarded-Uri", "/x/..;/v1/orders/7"},
		{"X-Forwarded-Uri", "/x#/../v1/orders/7"},
		{"X-Forwarded-Uri", "/static%2f..%2fv1/orders"},
		{"X-Api-Key", "k1", "X-Api-Key", "k2"},
	} {
		if w := ask(h, "domain=site&header.api_key=X-Api-Key", headers...); w.Code != http.StatusBadRequest {
			t.Errorf("%.60q: %d, want 400", headers, w.Code)
		}
		if w := ask(h, "domain=site&header.api_key=X-Api-Key&deny=403", headers...); w.Code != http.StatusForbidden {
			t.Errorf("%.60q: %d, want 403 as the query says", headers, w.Code)
		}
	}
}

// A cost that the client wrote and that is no number is a denial too.
func TestCostThatIsNoNumber(t *testing.T) {
	_, h := server(t, nil)
	for cost, want := range map[string]int{"2": http.StatusOK, "two": http.StatusForbidden, "-2": http.StatusForbidden} {
		if w := ask(h, "domain=site&header.tokens=X-Tokens&deny=403", "X-Forwarded-Uri", "/priced", "X-Tokens", cost); w.Code != want {
			t.Errorf("cost %q: %d %s, want %d", cost, w.Code, w.Body, want)
		}
	}
}

func TestBadQueries(t *testing.T) {
	_, h := server(t, nil)
	for query, field := range map[string]string{
		"":                                    "domain",
		"domain=site&domain=other":            "domain",
		"domain=eg/http":                      "domain",
		"domain=site&hits=-1":                 "hits",
		"domain=site&deny=200":                "deny",
		"domain=site&legacy=yes":              "legacy",
		"domain=site&header.k=":               "header.k",
		"domain=site&attr.=x":                 "attr.",
		"domain=site&path=/x":                 "query",
		"domain=site&x=%zz":                   "query",
		"domain=site&attr.client_ip=10.0.0.1": "attr.client_ip",
	} {
		w := ask(h, query, "X-Forwarded-For", "203.0.113.7")
		var p struct{ Detail, Field string }
		if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil || w.Code != http.StatusBadRequest || p.Field != field || p.Detail == "" {
			t.Errorf("%q: %d %s, want 400 and field %s", query, w.Code, w.Body, field)
		}
	}
}

func TestNoNodeMayDecide(t *testing.T) {
	open := false
	_, h := server(t, admission.New(func() error {
		if open {
			return nil
		}
		return &limiter.Error{Message: "no table yet"}
	}))
	if w := ask(h, "domain=site&deny=403"); w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" {
		t.Errorf("while starting: %d %v", w.Code, w.Header())
	}
	open = true
	if w := ask(h, "domain=site&deny=403"); w.Code != http.StatusOK {
		t.Errorf("once started: %d", w.Code)
	}
}

// noOwner answers as a cluster does for fail_mode closed if no owner is in reach.
type noOwner struct{}

func (noOwner) Decide(_ context.Context, b *charge.Batch) {
	for i := range b.Statuses {
		b.Statuses[i] = bucket.Status{Degraded: bucket.Closed}
	}
}

// With deny, a closed policy answers that status: a proxy that fails open would let 503 pass.
func TestClosedWithoutOwner(t *testing.T) {
	h := decide.New(decide.Config{Limiter: limiter.New(limiter.Config{Policies: apitest.New(t, policies).Log.Policies, Decider: noOwner{}})})
	for query, want := range map[string]int{"domain=site": 503, "domain=site&deny=403": 403} {
		if w := ask(h, query, "X-Forwarded-Uri", "/v1/orders/7"); w.Code != want || w.Header().Get("Retry-After") != "1" {
			t.Errorf("%s: %d %v, want %d with Retry-After", query, w.Code, w.Header(), want)
		}
	}
}
