package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/openapi"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/incidentstest"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

const shop = `domain: shop
policies:
  - name: pace
    labels: {owner: growth}
    key: [client]
    limits:
      - {name: slow, algorithm: token_bucket, rate: 2/30d}
      - {name: fast, algorithm: token_bucket, rate: 100/s}
    adapt: {signal: orders, latency: 1s}
    response: {status: 403, headers: {x-plan: free}}
  - {name: jobs, key: [job], limits: [{algorithm: concurrency, permits: 9}]}
`

// documents returns the field of a body that holds shop with another rate.
func documents(rate string) string {
	return `"documents":[{"file":"shop.yaml","text":` + strconv.Quote(strings.Replace(shop, "100/s", rate, 1)) + `}]`
}

const (
	acme   = `{"domain":"shop","attributes":{"client":"acme","job":"j","user":"ann"},"hits":2}`
	origin = `"actor":"ann","change_reason":"test"`
)

// calls are made in order. RESERVATION and PERMIT stand for the latest ones that the node has given, and INCIDENT for a flood.
var calls = []struct {
	call, body string
	status     int
}{
	{"GET /healthz", "", 200},
	{"GET /readyz", "", 200},
	{"GET /healthcheck", "", 200},
	{"POST /json", `{"domain":"edge","descriptors":[{"entries":[{"key":"a","value":"b"}]}]}`, 200},
	{"POST /v1/GetRateLimits", `{"requests":[{"name":"n","unique_key":"k","hits":1,"limit":10,"duration":1000}]}`, 200},
	{"GET /v1/HealthCheck", "", 200},
	{"GET /v1/LiveCheck", "", 200},
	{"GET /metrics", "", 200},
	{"GET /v1/openapi.json", "", 200},

	{"PUT /v1/policies/shop?if_version=0&usage=reset&actor=ann&change_reason=test", shop, 200},
	{"PUT /v1/policies/shop?dry_run=true", "domain: shop", 400},
	{"POST /v1/policies", `{` + documents("200/s") + `,"if_version":1,"dry_run":false,"usage":"as_is",` + origin + `}`, 200},
	{"POST /v1/policies", `{` + documents("300/s") + `,"if_version":1}`, 409},
	{"GET /v1/policies", "", 200},
	{"GET /v1/policies/shop?version=1", "", 200},
	{"GET /v1/policies/none", "", 404},
	{"GET /v1/policies/shop/diff?from=1&to=2", "", 200},
	{"POST /v1/policies/shop/rollback", `{"to":1,` + origin + `}`, 200},
	{"GET /v1/policies/shop/history?limit=1&policy=pace", "", 200},

	{"PUT /v1/clients/shop/acme?actor=ann", `{"tier":"gold","limits":{"pace":{"fast":{"burst":7}}},"labels":{"a":"b"},"expires":"2200-01-01T00:00:00Z","note":"n"}`, 200},
	{"POST /v1/clients", `{"domain":"shop","id":"mallory","access":"block","access_until":"2200-01-01T00:00:00Z"}`, 200},
	{"POST /v1/clients", `{"domain":"shop"}`, 400},
	{"PATCH /v1/clients/shop/acme", `{"month":{"day":17},"overrides":{"pace":{"fast":{"burst":9,"until":"2200-01-01T00:00:00Z"}}},"note":null}`, 200},
	{"GET /v1/clients/shop/mallory", "", 200},
	{"GET /v1/clients/shop?limit=1", "", 200},
	{"GET /v1/clients/shop?tier=gold&access=none&prefix=a", "", 200},
	{"PUT /v1/lists/shop/staff", `{"attribute":"user","action":"allow","entries":[{"value":"bob"}]}`, 200},
	{"POST /v1/lists/shop/staff/entries", `{"add":[{"value":"eve","except":true,"until":"2200-01-01T00:00:00Z","note":"n"}],"remove":["x"]}`, 200},
	{"GET /v1/lists/shop/staff", "", 200},
	{"GET /v1/lists/shop", "", 200},

	{"POST /v1/check", acme, 200},
	{"POST /v1/check/batch", `{"together":false,"requests":[` + acme + `,{"domain":"shop","attributes":{"client":"mallory"}},{"domain":"?"}]}`, 200},
	{"POST /v1/check", `{"domain":"shop","attributes":{"client":"r"},"reserve":true}`, 200},
	{"POST /v1/settle", `{"reservation":"RESERVATION","hits":1}`, 200},
	{"POST /v1/settle", `{"reservation":"RESERVATION","costs":{"tokens":1}}`, 200},
	{"POST /v1/release", `{"permits":[]}`, 200},
	{"POST /v1/check", `{"domain":"shop","attributes":{"job":"renewed"}}`, 200},
	{"POST /v1/renew", `{"permits":["PERMIT"]}`, 200},
	{"POST /v1/pause", `{"domain":"shop","attributes":{"client":"paused"},"policy":"pace","seconds":5}`, 200},
	{"POST /v1/check", `{"domain":"shop","attributes":{"client":"paused"},"max_wait":30}`, 200},
	{"POST /v1/keys/inspect", `{"domain":"shop","attributes":{"client":"r"}}`, 200},
	{"POST /v1/keys/reset", `{"domain":"shop","attributes":{"client":"r"},"policy":"pace"}`, 200},
	{"POST /v1/keys/reset", `{"domain":"shop","policy":"none"}`, 404},
	{"GET /v1/members", "", 200},
	{"GET /v1/regions", "", 200},
	{"GET /v1/decide?domain=shop&attr.client=d&hits=1&legacy=1", "", 200},
	{"POST /v1/decide?domain=shop", "", 200},
	{"GET /v1/decide?domain=shop&attr.client=d&hits=3&deny=429", "", 429},
	{"POST /v1/explain", acme, 200},
	{"POST /v1/explain", `{"domain":"shop","attributes":{"user":"bob"},"at":"2030-01-01T00:00:00Z","version":1}`, 200},
	{"POST /v1/report", `{"domain":"shop","signal":"orders","count":2,"errors":1,"latency_sum":0.1,"in_flight":3}`, 200},
	{"POST /v1/report", `{"domain":"shop","signal":"none"}`, 404},
	{"GET /v1/factors", "", 200},
	{"GET /v1/rules?domain=shop", "", 200},
	{"GET /v1/rules", "", 400},
	{"POST /v1/loss", `{"domain":"other","first_age":90,"last_age":30}`, 200},

	{"POST /v1/rollouts", `{` + documents("400/s") + `,"stages":[10,50,100],"step":"1h","abort_if":"deny_ratio=2","min_compared":200,` + origin + `}`, 200},
	{"POST /v1/check", acme, 200},
	{"POST /v1/explain", acme, 200},
	{"GET /v1/rollouts?domain=shop", "", 200},
	{"POST /v1/rollouts/shop/step", `{` + origin + `}`, 200},
	{"POST /v1/rollouts/shop/promote?change_reason=test", "", 200},
	{"POST /v1/rollouts", `{` + documents("500/s") + `,` + origin + `}`, 200},
	{"POST /v1/rollouts/shop/abort", `{` + origin + `}`, 200},

	{"POST /v1/emergencies", `{"name":"e","bypass":["shop/pace"],"for":"1h",` + origin + `}`, 200},
	{"GET /v1/emergencies", "", 200},
	{"DELETE /v1/emergencies/e?change_reason=test", "", 200},
	{"POST /v1/warm", `{"domain":"shop",` + origin + `}`, 200},
	{"POST /v1/warm", `{"all":true}`, 200},
	{"POST /v1/warm", `{"domain":"shop","all":true}`, 400},
	{"DELETE /v1/clients/shop/acme", "", 200},
	{"DELETE /v1/lists/shop/staff", "", 200},
	{"DELETE /v1/policies/shop", "", 200},
	{"GET /v1/stats?window=1m&domain=shop&limit=5", "", 200},
	{"GET /v1/stats?window=2m", "", 400},
	{"GET /v1/keys/top?by=denied&window=1h&domain=shop&policy=pace&limit=5", "", 200},
	{"GET /v1/usage?by=client&window=24h&domain=shop&limit=5", "", 200},
	{"GET /v1/ledger?domain=shop&period=all&by=day&key=acme&policy=per-client&limit=5&cursor=0-", "", 200},
	{"GET /v1/ledger?domain=shop&format=csv", "", 200},
	{"GET /v1/billing?domain=shop&period=current&key=acme&policy=per-client&account=a&labels=tier", "", 200},
	{"GET /v1/billing?domain=shop&format=csv", "", 200},
	{"GET /v1/usage?by=hour&format=csv", "", 200},
	{"GET /v1/violations?domain=shop&policy=pace&attribute=client:d&since=1h&limit=5", "", 200},
	{"GET /v1/violations/stream?domain=shop", "", 200},
	{"GET /v1/cost?window=24h", "", 200},
	{"GET /v1/alerts", "", 200},
	{"GET /v1/incidents?domain=shop&kind=flood&open=true&limit=5", "", 200},
	{"GET /v1/incidents?kind=storm", "", 400},
	{"GET /v1/incidents/stream?domain=shop", "", 200},
	{"GET /v1/incidents/0123456789ab", "", 404},
	{"POST /v1/incidents/0123456789ab/apply", `{"actor":"ann","change_reason":"test"}`, 404},
	{"POST /v1/incidents/0123456789ab/undo", "", 404},
	{"POST /v1/incidents/0123456789ab/dismiss", "", 404},
	{"GET /v1/incidents/INCIDENT", "", 200},
	{"POST /v1/incidents/INCIDENT/undo", "", 409},
	{"POST /v1/incidents/INCIDENT/apply", `{` + origin + `}`, 200},
	{"GET /v1/incidents", "", 200},
	{"POST /v1/incidents/INCIDENT/undo", "", 200},
	{"POST /v1/incidents/INCIDENT/dismiss", "", 200},
	{"POST /v1/keys/forget", `{"attribute":"client","value":"d"}`, 200},
	{"POST /v1/silences", `{"alert":"WeirCold","until":"` + time.Now().Add(time.Hour).Format(time.RFC3339) + `"}`, 200},
	{"GET /v1/history", "", 200},
	{"GET /v1/audit", "", 200},
	{"GET /v1/audit?limit=1&after_index=1&since=2020-01-01T00:00:00Z&actor=ann&action=policies", "", 200},
	{"GET /v1/audit/head", "", 200},

	{"POST /v1/members/n2/drain", `{"undo":true}`, 409},
	{"POST /v1/members/n2/drain", "", 200},
	{"POST /v1/members/n2/drain", `{"undo":true}`, 200},
	{"POST /v1/members/none/drain", "", 404},
}

// A server is the base URL of a node.
type server string

func (s server) request(t *testing.T, call, body string) *http.Request {
	t.Helper()
	method, path, _ := strings.Cut(call, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, string(s)+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	switch {
	case path == "/v1/clients":
		r.Header.Set("Content-Type", "application/x-ndjson")
	case strings.HasPrefix(body, "{"):
		r.Header.Set("Content-Type", "application/json")
	case body != "":
		r.Header.Set("Content-Type", "application/yaml")
	}
	return r
}

// do returns a response whose body can be read once more, and that body.
func (s server) do(t *testing.T, call, body string) (*http.Response, []byte) {
	t.Helper()
	resp, err := http.DefaultClient.Do(s.request(t, call, body))
	if err != nil {
		t.Fatal(err)
	}
	var text []byte
	if resp.Header.Get("Content-Type") != "text/event-stream" { // which has no end
		text, err = io.ReadAll(resp.Body)
	}
	if _ = resp.Body.Close(); err != nil {
		t.Fatal(err)
	}
	resp.Body = io.NopCloser(bytes.NewReader(text))
	return resp, text
}

// operations returns the methods and paths that the node serves, as its 404 and 405 name them.
func (s server) operations(t *testing.T) (all []string) {
	_, text := s.do(t, "GET /nothing", "")
	var problem struct{ Detail string }
	if err := json.Unmarshal(text, &problem); err != nil {
		t.Fatal(err)
	}
	_, paths, _ := strings.Cut(problem.Detail, "the paths are ")
	for path := range strings.SplitSeq(paths, ", ") {
		resp, _ := s.do(t, "TRACE "+path, "")
		for method := range strings.SplitSeq(resp.Header.Get("Allow"), ", ") {
			all = append(all, method+" "+strings.ReplaceAll(path, "/clients/{domain}/{name}", "/clients/{domain}/{id}"))
		}
	}
	slices.Sort(all)
	return all
}

// flood returns the id of an incident that it has caused.
func (s server) flood(t *testing.T, clock *incidentstest.Clock) string {
	const check = `{"domain":"blog","attributes":{"client_ip":"203.0.113.7","path":"/"}}`
	clock.Rounds(t.Context(), 6, func() { s.do(t, "POST /v1/check", strings.Replace(check, "203.0.113", "198.51.100", 1)) })
	clock.Rounds(t.Context(), 3, func() {
		s.do(t, "POST /v1/check/batch", `{"requests":[`+strings.Repeat(check+",", 29)+check+`]}`)
	})
	_, text := s.do(t, "GET /v1/incidents", "")
	var list struct{ Incidents []struct{ ID string } }
	if err := json.Unmarshal(text, &list); err != nil || len(list.Incidents) != 1 {
		t.Fatalf("after a flood the incidents are %s, want one", text)
	}
	return list.Incidents[0].ID
}

func TestContract(t *testing.T) {
	clock := incidentstest.NewClock()
	s := server("http://" + nodetest.Start(t, 2, func(c *node.Config) { c.Clock = clock }).Nodes[0].Addresses().HTTP)
	_, text := s.do(t, "GET "+openapi.Path, "")
	d := describe(t, text)
	described := slices.Sorted(maps.Keys(d.routes))
	if served := s.operations(t); !slices.Equal(served, described) {
		t.Errorf("the node serves\n%q\nbut openapi.yaml describes\n%q", served, described)
	}
	untried := maps.Clone(d.routes)
	var incident string
	var examples []example
	var latest struct{ Reservation, Permit string }
	for _, c := range calls {
		if incident == "" && strings.Contains(c.call, "INCIDENT") {
			incident = s.flood(t, clock)
		}
		c.call = strings.Replace(c.call, "INCIDENT", incident, 1)
		body := strings.NewReplacer("RESERVATION", latest.Reservation, "PERMIT", latest.Permit).Replace(c.body)
		resp, text := s.do(t, c.call, body)
		_ = json.Unmarshal(text, &latest) // most answers have none
		r := s.request(t, c.call, body)
		if err := errors.Join(d.checkRequest(r), d.checkResponse(r, resp)); err != nil || resp.StatusCode != c.status {
			t.Errorf("%s: status %d, want %d; departures from the description: %v\n%.2000s", c.call, resp.StatusCode, c.status, err, text)
		}
		if c.status == http.StatusOK && untried[r.Pattern] != nil {
			examples = append(examples, example{untried[r.Pattern], c.call, body, r.Header.Get("Content-Type"), resp.Header, text})
			delete(untried, r.Pattern)
		}
	}
	checkRoutesPage(t, examples)
	if len(untried) > 0 {
		t.Errorf("no successful call tries %q", slices.Sorted(maps.Keys(untried)))
	}

	// The validator must be able to fail, on answers and on errors.
	for _, call := range []string{"GET /v1/factors", "GET /v1/policies/none"} {
		resp, text := s.do(t, call, "")
		resp.Body = io.NopCloser(strings.NewReader(`{"undescribed":1,` + string(text[1:])))
		if err := d.checkResponse(resp.Request, resp); !errtest.Contains(err, `"undescribed" is unsupported`) {
			t.Errorf("%s with a field that is not described: %v", call, err)
		}
	}
	for _, tt := range []struct{ call, body, want string }{
		{"POST /v1/check", `{"domain":7}`, "must be a string"},
		{"PUT /v1/clients/shop/a", `{"expires":"tomorrow"}`, "date-time"},
		{"GET /v1/history?limit=a", "", "invalid integer"},
		{"GET /v1/decide?hits=1", "", "required but missing"},
		{"POST /v1/policies/a/diff", "", "is not described"},
	} {
		if err := d.checkRequest(s.request(t, tt.call, tt.body)); !errtest.Contains(err, tt.want) {
			t.Errorf("%s with %q: got %v, want an error with %q", tt.call, tt.body, err, tt.want)
		}
	}
}
