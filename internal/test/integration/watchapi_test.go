package integration

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

const shop = `domain: shop
policies:
  - {name: pace, key: [user], limits: [{algorithm: fixed_window, rate: 1/30d}]}
  - {name: keys, key: [api_key], limits: [{algorithm: fixed_window, rate: 1/30d}]}
`

// send makes a call, as "GET /path", under a host name; "" for the node's address.
func send(t *testing.T, n *nodetest.Node, call, body, host string) (status int, answer string) {
	t.Helper()
	method, path, _ := strings.Cut(call, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.Addresses().HTTP+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Host, r.Close = host, true
	got, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = got.Body.Close() }()
	text, err := io.ReadAll(got.Body)
	if err != nil {
		t.Fatal(err)
	}
	return got.StatusCode, string(text)
}

// deny makes two checks, of which the second is denied.
func deny(t *testing.T, n *nodetest.Node, attributes map[string]string) {
	t.Helper()
	body, _ := json.Marshal(map[string]any{"domain": "shop", "attributes": attributes})
	send(t, n, "POST /v1/check", string(body), "")
	if _, answer := send(t, n, "POST /v1/check", string(body), ""); !strings.Contains(answer, `"allowed":false`) {
		t.Fatalf("the second check of %v got %s", attributes, answer)
	}
}

func TestRoutes(t *testing.T) { bubble.Run(t, testRoutes) }

func testRoutes(t *testing.T) {
	c := nodetest.Start(t, 1, func(c *node.Config) { c.HTTPHosts = []string{"Weir.Example"} })
	n := c.Nodes[0]
	c.Apply(n, shop)
	deny(t, n, map[string]string{"user": "=cmd()", "geo.country": "NO"})
	for _, row := range []struct {
		call, host string
		status     int
		has        string
	}{
		{"GET /v1/stats", "", 200, `"checks":2,"allowed":1,"denied":1`},
		{"GET /v1/keys/top?by=denied&window=&domain=&policy=&limit=", "", 200, `"key":{"user":"=cmd()"},"checks":2,"denied":1,"error":0`},
		{"GET /v1/usage", "", 200, `"value":"shop","checks":2`},
		{"GET /v1/usage?by=country", "", 200, `"value":"NO"`},
		{"GET /v1/usage?by=user&format=csv", "", 200, "value,checks,denied,error\n'=cmd(),2,1,0\n"},
		{"GET /v1/violations?since=1h", "", 200, `"policy":"pace"`},
		{"GET /v1/violations?since=2200-01-01T00:00:00+02:00", "", 200, `"violations":[]`},
		{"HEAD /v1/violations/stream", "", 200, ""},

		{"GET /v1/usage?by=colour", "", 400, "watch_attributes"},
		{"GET /v1/usage?format=xml", "", 400, "json or csv"},
		{"GET /v1/violations?since=yesterday", "", 400, "2027-01-31T12:00:00Z"},
		{"GET /v1/violations?polcy=pace", "", 400, "there are domain, policy"},
		{"GET /v1/violations/stream?attribute=user", "", 400, "attribute"},
		{"GET /v1/keys/top?limit=-1", "", 400, `"field":"limit"`},
		{"GET /v1/keys/top?limit=1001", "", 400, "at most 1000"},
		{"GET /v1/stats?domain=a&domain=b", "", 400, "twice"},
		{"GET /v1/stats?domain=%ff", "", 400, "UTF-8"},
		{"GET /v1/stats?domain=" + strings.Repeat("a", 257), "", 400, "257 bytes"},

		{"GET /v1/keys/top", "localhost:1", 200, "=cmd()"},
		{"GET /v1/keys/top", "weir.example:8443", 200, "=cmd()"},
		{"GET /v1/keys/top", "other.example", 403, "http_hosts"},
		{"GET /v1/violations/stream", "other.example", 403, "http_hosts"},
		{"GET /v1/policies", "other.example", 200, "pace"}, // as in earlier releases
	} {
		if status, answer := send(t, n, row.call, "", row.host); status != row.status || !strings.Contains(answer, row.has) {
			t.Errorf("%.80s at %q: got %d %.400s, want %d with %s", row.call, row.host, status, answer, row.status, row.has)
		}
	}
}

func TestWatchingOff(t *testing.T) { bubble.Run(t, testWatchingOff) }

func testWatchingOff(t *testing.T) {
	n := nodetest.Start(t, 1, func(c *node.Config) { c.Watch = false }).Nodes[0]
	for _, path := range []string{"stats", "keys/top", "usage", "usage?by=user", "violations", "violations/stream", "cost"} {
		if status, answer := send(t, n, "GET /v1/"+path, "", ""); status != http.StatusConflict || !strings.Contains(answer, "--watch=false") {
			t.Errorf("%s: got %d %s, want 409 that names the flag", path, status, answer)
		}
	}
}

func TestForgetErasesAtAllNodes(t *testing.T) { bubble.Run(t, testForgetErasesAtAllNodes) }

func testForgetErasesAtAllNodes(t *testing.T) {
	c := nodetest.Start(t, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	c.Apply(a, shop)
	deny(t, a, map[string]string{"user": "ann", "client_ip": "2001:db8::1"})
	deny(t, b, map[string]string{"user": "bob", "client_ip": "192.0.2.1"})
	deny(t, b, map[string]string{"api_key": "s3cret"})
	shown := func() (all string) {
		for _, path := range []string{"keys/top?window=24h", "usage?by=user", "usage?by=client_ip", "violations"} {
			_, answer := send(t, a, "GET /v1/"+path, "", "")
			all += answer
		}
		return all
	}
	if all := shown(); strings.Contains(all, "s3cret") {
		t.Errorf("a secret is shown: %s", all)
	}
	for _, row := range []struct{ body, mark string }{
		{`{"attribute":"client_ip","value":"2001:DB8:0::1"}`, "2001:db8::1"},
		{`{"attribute":"user","value":"bob","domain":"shop"}`, `"bob"`},
		{`{"attribute":"api_key","value":"s3cret"}`, `"api_key"`},
	} {
		before := shown()
		status, answer := send(t, a, "POST /v1/keys/forget", row.body, "")
		if after := shown(); status != http.StatusOK || !strings.Contains(before, row.mark) || strings.Contains(after, row.mark) {
			t.Errorf("%s: got %d %s\nbefore: %s\nafter: %s", row.body, status, answer, before, after)
		}
	}
	if all := shown(); !strings.Contains(all, `"ann"`) {
		t.Errorf("another user is gone too: %s", all)
	}
	nodetest.Eventually(t, "the audit log tells of it without the value", func() error {
		_, log := send(t, a, "GET /v1/audit?action=keys.forget", "", "")
		if !strings.Contains(log, "shop/user") || strings.Contains(log, "bob") {
			return errors.New(log)
		}
		return nil
	})
}
