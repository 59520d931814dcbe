package admin_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/policystore"
)

func TestHTTPPolicies(t *testing.T) { bubble.Run(t, testHTTPPolicies) }

func testHTTPPolicies(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	const other = "domain: other\npolicies:\n  - {name: a, key: [], limits: [{algorithm: fixed_window, rate: 1/day}]}\n"
	steps := []struct {
		name, method, path, body, ifMatch string
		status                            int
		field                             string               // of the problem
		has                               string               // a part of the answer
		version                           bucket.PolicyVersion // afterwards
	}{
		{"all", "GET", "/v1/policies", "", "", 200, "", `{"documents":[{"domain":"shop","version":7,`, 7},
		{"one, as it was written", "GET", "/v1/policies/shop", "", "", 200, "", apitest.Shop, 7},
		{"one that is not", "GET", "/v1/policies/other", "", "", 404, "domain", "", 7},
		{"a plan", "PUT", "/v1/policies/other?dry_run=1", other, "", 200, "", `{"policy_version":7,"applied":false,"plan":[{"domain":"other","policy":"a","action":"add"}],"warnings":["mind the gap"]}`, 7},
		{"another domain's", "PUT", "/v1/policies/shop", other, "", 400, "", "", 7},
		{"no document", "PUT", "/v1/policies/other", "domain: other\n", "", 400, "", "", 7},
		{"too large", "PUT", "/v1/policies/other", other + "#" + strings.Repeat(" ", 4<<20), "", 413, "", "", 7},
		{"stale", "PUT", "/v1/policies/other?if_version=6", other, "", 409, "", "", 7},
		{"stale by header", "PUT", "/v1/policies/other", other, `"6"`, 409, "", "", 7},
		{"two versions", "PUT", "/v1/policies/other?if_version=7", other, `"6"`, 400, "If-Match", "", 7},
		{"no version", "PUT", "/v1/policies/other", other, "yesterday", 400, "If-Match", "", 7},
		{"unknown parameter", "PUT", "/v1/policies/other?dryrun=1", other, "", 400, "dryrun", "", 7},
		{"twice", "PUT", "/v1/policies/other?dry_run=1&dry_run=0", other, "", 400, "dry_run", "", 7},
		{"no truth value", "PUT", "/v1/policies/other?dry_run=perhaps", other, "", 400, "dry_run", "", 7},
		// A query that cannot be read may have asked for a dry run, so it must change nothing.
		{"semicolon", "PUT", "/v1/policies/other?dry_run=1;if_version=7", other, "", 400, "", "", 7},
		{"broken escape", "PUT", "/v1/policies/other?dry_run=%1", other, "", 400, "", "", 7},
		{"broken name", "PUT", "/v1/policies/other?%zz=1", other, "", 400, "", "", 7},
		{"a change", "PUT", "/v1/policies/other?if_version=7&actor=me&change_reason=why", other, `"7"`, 200, "", `{"policy_version":8,"applied":true,"plan":[`, 8},
		{"a page", "GET", "/v1/policies?limit=1", "", "", 200, "", `"next_cursor":"b3RoZXI"`, 8},
		{"the next page", "GET", "/v1/policies?cursor=b3RoZXI", "", "", 200, "", `{"documents":[{"domain":"shop"`, 8},
		{"too large a page", "GET", "/v1/factors?limit=1001", "", "", 400, "limit", "", 8},
		{"a query beside a body", "POST", "/v1/policies?dry_run=1", `{"documents":[{"text":"domain: other\npolicies: []"}]}`, "", 400, "", "no query", 8},
		{"If-Match beside a body", "POST", "/v1/policies/other/rollback", `{"to":7,"change_reason":"r"}`, `"1"`, 400, "If-Match", "", 8},
		{"PATCH", "PATCH", "/v1/policies/other", "", "", 405, "", "", 8},
		{"stale, and by what", "PUT", "/v1/policies/other?if_version=7", "domain: other\npolicies: []\n", "", 409, "", `"theirs":[{"action":"add","domain":"other","policy":"a"}],"title":"Conflict","type":"about:blank","yours":[]`, 8},
		{"nothing there", "GET", "/v2", "", "", 404, "", "", 8},
	}
	for _, s := range steps {
		var headers []string
		if s.ifMatch != "" {
			headers = []string{"If-Match", s.ifMatch}
		}
		got := d.Do(t, s.method, s.path, s.body, headers...)
		if got.StatusCode != s.status || !strings.Contains(got.Text, s.has) {
			t.Errorf("%s: status %d, %s; want %d and %s", s.name, got.StatusCode, got.Text, s.status, s.has)
		}
		if got.StatusCode != http.StatusOK {
			if field, detail := got.Problem(t); field != s.field {
				t.Errorf("%s: field %q, want %q: %s", s.name, field, s.field, detail)
			}
		} else if tag := got.Header.Get("ETag"); tag != `"`+string('0'+byte(s.version))+`"` {
			t.Errorf("%s: ETag %s, want version %d", s.name, tag, s.version)
		}
		if v := d.Log.Policies().Version; v != s.version {
			t.Errorf("%s: policy version %d, want %d", s.name, v, s.version)
		}
	}
}

// An error of the log becomes the HTTP status that the table of outcomes gives it.
func TestHTTPChangesThatFail(t *testing.T) { bubble.Run(t, testHTTPChangesThatFail) }

func testHTTPChangesThatFail(t *testing.T) {
	d := apitest.Open(t)
	for status, err := range map[int]error{
		409: policystore.ErrStale, 503: policystore.ErrNoLeader, 500: errors.New("the disk burns"),
	} {
		d.Log.Refuse.Store(&err)
		got := d.Do(t, http.MethodPut, "/v1/policies/a", "domain: a\npolicies: []\n")
		if _, detail := got.Problem(t); got.StatusCode != status || !strings.Contains(detail, err.Error()) {
			t.Errorf("%v: status %d, %s; want %d", err, got.StatusCode, detail, status)
		}
	}
}

// A change may take longer than the 30 s in which the server wants other answers written.
func TestSlowChangeIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, l := apitest.New(t), bufconn.Listen(1) // a write notices its deadline only if it has to wait
		d.Log.Delay = 59 * time.Second
		go func() { _ = d.HTTP.Serve(l) }()
		defer func() { _ = d.HTTP.Shutdown(t.Context()) }()
		client := http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return l.DialContext(ctx) }, DisableKeepAlives: true,
		}}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://localhost/v1/policies/shop", strings.NewReader(apitest.Shop))
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		got, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = got.Body.Close() }()
		if got.StatusCode != http.StatusOK || time.Since(began) < d.Log.Delay {
			t.Errorf("%s after %v, want 200 after %v", got.Status, time.Since(began), d.Log.Delay)
		}
	})
}
