package httpapi_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/httpapi"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/suite"
)

func TestMain(m *testing.M) { suite.Main(m) }

// The answer to a check over HTTP is compared byte for byte, since clients depend on it.
func TestCheck(t *testing.T) { bubble.Run(t, testCheck) }

func testCheck(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	for i, s := range []struct{ body, want string }{
		{
			`{"domain":"shop", "attributes":{"client":"acme", "canary":"1"}, "hits":1, "peek":false}`,
			`{"allowed":true,"reason":"ok","policy":"per-client","limit_name":"pace","algorithm":"token_bucket","limit":5,"remaining":4,"reset":0.1,"retry_after":0,"wait":0,"window":0.5,` +
				`"degraded":false,"policy_version":7,"others":[` +
				`{"allowed":true,"policy":"per-client","limit_name":"day","algorithm":"fixed_window","limit":8,"remaining":7,"reset":6400,"retry_after":0,"wait":0,"window":86400,"mode":"enforce"},` +
				`{"allowed":true,"policy":"canary","limit_name":"tight","algorithm":"fixed_window","limit":1,"remaining":0,"reset":6400,"retry_after":0,"wait":0,"window":86400,"mode":"shadow"}]}`,
		},
		{
			`{"domain":"shop","attributes":{"client":"acme"},"hits":6,"peek":true}`,
			`{"allowed":false,"reason":"limited","policy":"per-client","limit_name":"pace","algorithm":"token_bucket","limit":5,"remaining":4,"reset":0.1,"retry_after":-1,"wait":0,"window":0.5,` +
				`"degraded":false,"policy_version":7,"others":[` +
				`{"allowed":true,"policy":"per-client","limit_name":"day","algorithm":"fixed_window","limit":8,"remaining":7,"reset":6400,"retry_after":0,"wait":0,"window":86400,"mode":"enforce"}]}`,
		},
		{
			`{"domain":"shop","attributes":{"canary":"1"}}`,
			`{"allowed":true,"reason":"no_policy","degraded":false,"policy_version":7,"others":[]}`,
		},
		{`{"domain":"nowhere"}`, `{"allowed":true,"reason":"no_policy","degraded":false,"policy_version":7,"others":[]}`},
	} {
		got := d.Do(t, http.MethodPost, "/v1/check", s.body)
		if got.StatusCode != http.StatusOK || got.Header.Get("Content-Type") != "application/json" || got.Text != s.want+"\n" {
			t.Errorf("step %d: status %d, %s\n got %s\nwant %s", i+1, got.StatusCode, got.Header.Get("Content-Type"), got.Text, s.want)
		}
	}
}

func TestBadChecks(t *testing.T) { bubble.Run(t, testBadChecks) }

func testBadChecks(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	many := ""
	for i := range 33 {
		many += `"a` + strings.Repeat("a", i) + `":"1",`
	}
	for _, s := range []struct {
		body, field string
		status      int
	}{
		{``, "", 400},
		{`[]`, "", 400},
		{`{"domain":"shop"} {}`, "", 400},
		{`{"domain":"shop","hit":1}`, "hit", 400},
		{`{"domain":"shop","domain":"shop"}`, "domain", 400},
		{`{"domain":7}`, "domain", 400},
		{`{"attributes":{"client":"a"}}`, "domain", 400},
		{`{"domain":"*","attributes":{"client":"a"}}`, "domain", 400},
		{`{"domain":"` + strings.Repeat("d", 65) + `"}`, "domain", 400},
		{`{"domain":"shop","attributes":["a"]}`, "attributes", 400},
		{`{"domain":"shop","attributes":{"client":"a","client":"a"}}`, "attributes.client", 400},
		{`{"domain":"shop","attributes":{"client":[7]}}`, "attributes.client", 400},
		{`{"domain":"shop","attributes":{"client":""}}`, "attributes.client", 400},
		{`{"domain":"shop","attributes":{"client":"` + strings.Repeat("a", 2049) + `"}}`, "attributes.client", 400},
		{`{"domain":"shop","attributes":{"client_ip":"10.0.0.1:80"}}`, "attributes.client_ip", 400},
		{`{"domain":"shop","attributes":{"a b":"1"}}`, "attributes", 400},
		{`{"domain":"shop","attributes":{` + strings.TrimSuffix(many, ",") + `}}`, "attributes", 400},
		{`{"domain":"shop","hits":-1}`, "hits", 400},
		{`{"domain":"shop","hits":1.5}`, "hits", 400},
		{`{"domain":"shop","hits":4294967296}`, "hits", 400},
		{`{"domain":"shop","peek":"true"}`, "peek", 400},
		{`{"domain":"shop"` + strings.Repeat(" ", 1<<20) + `}`, "", 413},
	} {
		got := d.Do(t, http.MethodPost, "/v1/check", s.body)
		field, detail := got.Problem(t)
		if got.StatusCode != s.status || field != s.field {
			t.Errorf("%.80s: status %d, field %q, %s; want %d, %q", s.body, got.StatusCode, field, detail, s.status, s.field)
		}
	}
}

func TestHealthSaysThatCallersNeedNoCredentials(t *testing.T) {
	bubble.Run(t, testHealthSaysThatCallersNeedNoCredentials)
}

func testHealthSaysThatCallersNeedNoCredentials(t *testing.T) {
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, served := httpapi.New(httpapi.Config{Unguarded: true}), make(chan error)
	go func() { served <- s.Serve(l) }()
	defer func() {
		if err := errors.Join(s.Shutdown(t.Context()), <-served); err != nil {
			t.Error(err)
		}
	}()
	got, err := http.Get("http://" + l.Addr().String() + "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = got.Body.Close() }()
	const want = "ok, but insecure: callers from beyond loopback need no credentials\n"
	if text, err := io.ReadAll(got.Body); err != nil || string(text) != want {
		t.Errorf("/healthz = %q, %v; want %q", text, err, want)
	}
}

func TestHealth(t *testing.T) { bubble.Run(t, testHealth) }

func testHealth(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	missing := errors.New("no table names this node")
	d.Missing.Store(&missing)
	check := `{"domain":"shop","attributes":{"client":"acme"}}`
	if got := d.Do(t, http.MethodGet, "/readyz", ""); got.StatusCode != 503 || !strings.Contains(got.Text, missing.Error()) || got.Header.Get("Retry-After") == "" {
		t.Errorf("/readyz: status %d, %s; want 503 and what is missing", got.StatusCode, got.Text)
	}
	got := d.Do(t, http.MethodPost, "/v1/check", check)
	if _, detail := got.Problem(t); got.StatusCode != 503 || !strings.Contains(detail, missing.Error()) {
		t.Errorf("a check before: status %d, %s; want 503 and what is missing", got.StatusCode, detail)
	}
	if got := d.Do(t, http.MethodGet, "/healthz", ""); got.StatusCode != 200 || !strings.Contains(got.Text, "insecure") {
		t.Errorf("/healthz: status %d, %s; want 200, and that nothing is encrypted", got.StatusCode, got.Text)
	}
	d.Missing.Store(nil)
	if got := d.Do(t, http.MethodGet, "/readyz", ""); got.StatusCode != 200 {
		t.Errorf("/readyz: status %d, %s; want 200", got.StatusCode, got.Text)
	}
	foreign := errors.New("it meets nodes of another cluster")
	d.Warning.Store(&foreign)
	if got := d.Do(t, http.MethodGet, "/readyz", ""); got.StatusCode != 200 || !strings.Contains(got.Text, foreign.Error()) {
		t.Errorf("/readyz: status %d, %s; want 200 and the warning", got.StatusCode, got.Text)
	}
	if got := d.Do(t, http.MethodPost, "/v1/check", check); got.StatusCode != 200 {
		t.Errorf("a check: status %d, %s; want 200", got.StatusCode, got.Text)
	}
	d.Missing.Store(&missing) // it drains: what comes in is answered nevertheless
	if got := d.Do(t, http.MethodPost, "/v1/check", check); got.StatusCode != 200 {
		t.Errorf("a check of a node that drains: status %d, %s; want 200", got.StatusCode, got.Text)
	}
	for _, line := range []string{
		`weir_checks_total{domain="shop",outcome="allowed",policy="per-client"} 2`,
		`weir_check_duration_seconds_count{path="local"} 2`,
	} {
		if got := d.Do(t, http.MethodGet, "/metrics", ""); !strings.Contains(got.Text, line+"\n") {
			t.Errorf("/metrics lacks %s:\n%s", line, got.Text)
		}
	}
}

func TestDeadline(t *testing.T) { bubble.Run(t, testDeadline) }

func testDeadline(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	hold := make(chan struct{})
	defer close(hold)
	d.Buckets.Hold.Store(&hold)
	got := d.Do(t, http.MethodPost, "/v1/check", `{"domain":"shop","attributes":{"client":"acme"}}`)
	if _, detail := got.Problem(t); got.StatusCode != http.StatusGatewayTimeout {
		t.Errorf("status %d, %s; want 504", got.StatusCode, detail)
	}
}

// A second Shutdown returns at once.
func TestShutdownTwice(t *testing.T) { synctest.Test(t, testShutdownTwice) }

func testShutdownTwice(t *testing.T) {
	h := httpapi.New(httpapi.Config{})
	for range 2 {
		done := make(chan error, 1)
		go func() { done <- h.Shutdown(t.Context()) }()
		select {
		case err := <-done:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(apitest.Patience):
			t.Fatal("Shutdown does not return")
		}
	}
}

// A check without attributes has none, whatever was asked before. This test uses real sockets, and so the
// real clock.
func TestChecksDoNotShareAttributes(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	for _, s := range []struct{ body, want string }{
		{`{"domain":"shop","attributes":{"client":"acme"}}`, `"reason":"ok"`},
		{`{"domain":"shop"}`, `"reason":"no_policy"`},
	} {
		if got := d.Do(t, http.MethodPost, "/v1/check", s.body); !strings.Contains(got.Text, s.want) {
			t.Errorf("%s: %s, want %s", s.body, got.Text, s.want)
		}
	}
}
