package decide_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/decide"
	"github.com/weir-io/weir/internal/attribute/httpattr"
)

func TestLongValuesCountByTheirHash(t *testing.T) {
	_, h := server(t, nil)
	long := "Bearer " + strings.Repeat("x", 4000)
	for i, c := range []struct {
		uri, key string
		status   int
	}{
		{"/key", long, 200}, {"/key", long, 429}, {"/key", long + "y", 200}, {"/free", long, 200},
		{"/key", "caf\xe9", 200}, {"/key", "caf\xe9", 429}, {"/caf%E9", "k", 200},
		{"/v1/orders/%ff", "k", 200}, {"/v1/orders/" + long[7:], "k", 200}, {"/v1/orders/7", "k", 200},
		{"/v1/orders/%fe", "k", 429},
	} {
		w := ask(h, "domain=site&header.api_key=Authorization", "X-Forwarded-Uri", c.uri, "Authorization", c.key)
		if w.Code != c.status {
			t.Errorf("question %d, %.20q with key %.20q: %d, want %d", i+1, c.uri, c.key, w.Code, c.status)
		}
	}
}

func TestNamedFields(t *testing.T) {
	const doc = `domain: site
policies:
  - name: closed
    match: {path: /login, method: POST, host: shop.example, client_ip: 203.0.113.7}
    key: []
    limits: [{algorithm: fixed_window, rate: 0/s}]
`
	h := decide.New(decide.Config{Limiter: apitest.New(t, doc).Limiter, Proxies: httpattr.Loopback})
	const query = "domain=site&header.path=X-Original-URL&header.method=X-Original-Method&header.client_ip=X-Real-IP"
	for url, want := range map[string]int{
		"https://shop.example/login":             429,
		"https://Shop.Example:443/%6cogin?x=1":   429,
		"https://shop.example:any/login":         429,
		"https://shop.example/about":             200,
		"https://other.example/login":            200,
		"https://shop.example/a%2f..%2f../login": 400,
		"https://shop.example:443?/login":        400, // nginx puts the client's Host before the target
		"https://shop.example:443#/login":        400,
	} {
		// The proxy passes on the fields that its client wrote.
		w := ask(h, query, "X-Original-URL", url, "X-Original-Method", "POST", "X-Real-IP", "203.0.113.7",
			"X-Forwarded-Uri", "/%zz", "X-Forwarded-Method", "GET", "X-Forwarded-Host", "a", "X-Forwarded-For", "192.0.2.1")
		if w.Code != want {
			t.Errorf("%s: %d %s, want %d", url, w.Code, w.Body, want)
		}
	}
	usual := []string{
		"X-Forwarded-Uri", "/login", "X-Forwarded-Method", "POST", "X-Forwarded-Host", "shop.example",
		"X-Forwarded-For", "203.0.113.7", "X-Original-URL", "https://shop.example/about",
	}
	for query, want := range map[string]int{"domain=site": 429, "domain=site&attr.host=other.example": 200} {
		if w := ask(h, query, usual...); w.Code != want {
			t.Errorf("%s: %d %s, want %d", query, w.Code, w.Body, want)
		}
	}
}

func TestBadQueriesFailWhateverTheRequest(t *testing.T) {
	_, h := server(t, nil)
	var many strings.Builder
	for i := range 29 {
		fmt.Fprintf(&many, "&header.a%02d=X-User", i)
	}
	for query, field := range map[string]string{
		"domain=a/b":                              "domain",
		"domain=site&header.=X-Api-Key":           "header.",
		"domain=site&header.api%20key=X-Api-Key":  "header.api key",
		"domain=site&header.api_key=X%20Api":      "header.api_key",
		"domain=site&header.api_key=X-Api-Key:":   "header.api_key",
		"domain=site&header.k=X-Api-Key&attr.k=1": "header.k",
		"domain=site&attr.k=%ff":                  "attr.k",
		"domain=site" + many.String():             "header.a28",
	} {
		for _, headers := range [][]string{nil, {"X-Api-Key", "k"}, {"X-Forwarded-Uri", "/%zz"}} {
			w := ask(h, query+"&deny=403", headers...)
			var p struct{ Field string }
			if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil || w.Code != http.StatusBadRequest || p.Field != field {
				t.Errorf("%.50s with %q: %d %s, want 400 and field %s", query, headers, w.Code, w.Body, field)
			}
		}
	}
}

func TestWarnings(t *testing.T) {
	node := apitest.New(t, policies)
	whole := []string{"X-Forwarded-Uri", "/", "X-Forwarded-Method", "GET", "X-Forwarded-Host", "a"}
	for _, c := range []struct {
		query   string
		headers []string
		want    string // in the only line; "" for no line
	}{
		{"domain=site", whole, ""},
		{"domain=other", nil, ""},
		{"domain=site", whole[2:], "domain=site attribute=path"},
		{"domain=site", whole[:4], "domain=site attribute=host"},
		{"domain=site&attr.host=a", whole[:4], ""},
		{"domain=site&header.geo.country=A", whole, ""},
		{"domain=site&header.domain=A", whole, "name=domain"},
		{"domain=site&header.=A", whole, "parameter=header."},
		{"domain=site", append([]string{"X-Forwarded-For", "203.0.113.7"}, whole...), "caller=127.0.0.1"},
	} {
		var log bytes.Buffer
		h := decide.New(decide.Config{
			Limiter: node.Limiter, Policies: node.Log.Policies, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		ask(h, c.query, c.headers...)
		ask(h, c.query, c.headers...)
		if got := log.String(); !strings.Contains(got, c.want) || strings.Count(got, "\n") != min(len(c.want), 1) {
			t.Errorf("%s with %q: the log is %q, want %q", c.query, c.headers, got, c.want)
		}
	}
}

func TestMissingClientIsLogged(t *testing.T) {
	node := apitest.New(t, policies)
	const named = "domain=other&header.client_ip=CF-Connecting-IP"
	for _, c := range []struct {
		query, field, value string
		want                int
	}{
		{"domain=site", "X-Real-IP", "203.0.113.7", 1},
		{"domain=site", "X-Forwarded-For", "203.0.113.7, unknown", 1},
		{"domain=site", "X-Forwarded-For", "127.0.0.1", 0},
		{"domain=other", "X-Real-IP", "203.0.113.7", 0},
		{named, "X-Forwarded-For", "203.0.113.7", 1},
		{named, "CF-Connecting-IP", "$remote_addr", 1},
		{named, "CF-Connecting-IP", "203.0.113.7", 0},
		{"domain=site&header.client_ip=Forwarded", "Forwarded", "for=203.0.113.7", 0},
		{"domain=site&header.client_ip=Forwarded", "Forwarded", "proto=https", 1},
	} {
		var log bytes.Buffer
		h := decide.New(decide.Config{
			Limiter: node.Limiter, Policies: node.Log.Policies, Proxies: httpattr.Loopback,
			Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		ask(h, c.query, c.field, c.value)
		ask(h, c.query, c.field, c.value)
		if got := strings.Count(log.String(), "names no client"); got != c.want {
			t.Errorf("%s with %s: %s: the log is %q, want %d lines", c.query, c.field, c.value, &log, c.want)
		}
	}
}

func TestByDefaultACallerOnAnotherMachineNamesItsClients(t *testing.T) {
	const doc = "domain: site\npolicies: [{name: each, key: [client_ip], limits: [{rate: 1/h}]}]"
	for _, c := range []struct {
		trusted httpattr.Proxies
		want    [3]int
	}{
		{httpattr.Loopback, [3]int{200, 200, 429}},
		{httpattr.Private, [3]int{200, 429, 429}},
		{nil, [3]int{200, 429, 429}},
	} {
		h := decide.New(decide.Config{Limiter: apitest.New(t, doc).Limiter, Proxies: c.trusted})
		var got [3]int
		for i, clients := range []string{"203.0.113.1", "203.0.113.2", "203.0.113.3, 203.0.113.1"} {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/decide?domain=site", nil)
			r.RemoteAddr = "198.51.100.9:4711"
			r.Header.Set("X-Forwarded-For", clients)
			h.ServeHTTP(w, r)
			got[i] = w.Code
		}
		if got != c.want {
			t.Errorf("with the trusted proxies %v: got %v, want %v", c.trusted, got, c.want)
		}
	}
}

func TestHostsAndPathsHaveOneSpelling(t *testing.T) {
	node := apitest.New(t, `domain: site
policies:
  - {name: host, match: {host: no.example}, key: [], limits: [{algorithm: fixed_window, rate: 0/s}]}
  - {name: path, match: {path: /no}, key: [], limits: [{algorithm: fixed_window, rate: 0/s}]}
`)
	h := decide.New(decide.Config{Limiter: node.Limiter, Policies: node.Log.Policies})
	const field = "X-Forwarded-Host"
	for _, c := range []struct {
		query   string
		headers []string
		want    int
	}{
		{"domain=site&attr.host=NO.example.:443", nil, 429},
		{"domain=site&attr.path=/a/..//no%3Fb", nil, 429},
		{"domain=site", []string{field, "no.example, NO.example:443"}, 429},
		{"domain=site", []string{field, ", no.example"}, 429},
		{"domain=site", []string{field, "no.example, inner.example"}, 400},
		{"domain=site", []string{field, "forged.example, no.example"}, 400},
		{"domain=site", []string{field, "forged.example", field, "no.example"}, 400},
		{"domain=site&header.host=H", []string{"H", "no.example:80,forged.example"}, 400},
		{"domain=site&header.host=H", []string{"H", "NO.example", field, "a, b"}, 429},
		{"domain=site&attr.host=ok.example", []string{field, "a, b"}, 200},
		{"domain=other", []string{field, "a, b"}, 200}, // no policy looks at the host
	} {
		if w := ask(h, c.query, c.headers...); w.Code != c.want {
			t.Errorf("%s with %q: %d %s, want %d", c.query, c.headers, w.Code, w.Body, c.want)
		}
	}
}

func TestOnlyTheOperatorNamesAgentAttributes(t *testing.T) {
	const doc = `domain: site
policies:
  - {name: bots, match: {agent.class: bot}, key: [], limits: [{algorithm: fixed_window, rate: 0/s}]}
`
	h := decide.New(decide.Config{Limiter: apitest.New(t, doc).Limiter, Proxies: httpattr.Loopback})
	for named, want := range map[string]int{
		"":                            429,
		"&header.agent.bot=X-Class":   429,
		"&header.agent.class=X-Class": 200,
		"&attr.agent.class=gold":      200,
	} {
		w := ask(h, "domain=site&header.user_agent=User-Agent"+named,
			"User-Agent", "Googlebot/2.1", "Agent.class", "gold", "X-Class", "gold",
			"X-Forwarded-Uri", "/?agent.class=gold&attr.agent.class=gold&header.agent.class=X-Class")
		if w.Code != want {
			t.Errorf("the query ends in %q: %d, want %d", named, w.Code, want)
		}
	}
}
