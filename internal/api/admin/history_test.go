package admin_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestHistoryOverHTTP(t *testing.T) { bubble.Run(t, testHistoryOverHTTP) }

func testHistoryOverHTTP(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	other := strings.Replace(apitest.Shop, "rate: 10/s", "rate: 20/s", 1)
	if got := d.Do(t, "PUT", "/v1/policies/shop?actor=bob&change_reason=sale", other); got.StatusCode != http.StatusOK {
		t.Fatalf("put: %d %s", got.StatusCode, got.Text)
	}
	var h body.History
	got := d.Do(t, "GET", "/v1/policies/shop/history", "")
	if err := json.Unmarshal([]byte(got.Text), &h); err != nil || len(h.Changes) != 2 {
		t.Fatalf("%s, %v", got.Text, err)
	}
	if c := h.Changes[0]; c.Version != 8 || c.Kind != "policies" || c.Actor != "bob" || c.ChangeReason != "sale" || !c.TextKept || c.Time.IsZero() {
		t.Errorf("the newest change: %+v", c)
	}
	for _, tt := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"GET", "/v1/policies/shop?version=7", "", 200, "rate: 10/s"},
		{"GET", "/v1/policies/shop?version=6", "", 404, "had no policies at version 6"},
		{"GET", "/v1/policies/shop?version=99", "", 404, "the newest is 8"},
		{"GET", "/v1/policies/shop?version=x", "", 400, "not a whole number"},
		{"GET", "/v1/policies/shop/diff?from=7", "", 200, "10/s -\\u003e 20/s"},
		{"GET", "/v1/policies/none/diff?from=7", "", 404, "never had policies"},
		{"GET", "/v1/history?limit=1", "", 200, `"next_cursor":8`},
		{"GET", "/v1/history?limit=1&cursor=8", "", 200, `"version":7`},
		{"GET", "/v1/history?limit=1001", "", 400, "at most 1000"},
		{"GET", "/v1/history?limit=red", "", 400, "not a whole number"},
		{"POST", "/v1/policies/shop/rollback", `{"to":7}`, 400, "say why"},
		{"POST", "/v1/policies/shop/rollback", `{"to":7,"dry_run":true}`, 200, `"applied":false`},
		{"POST", "/v1/policies/shop/rollback", `{"too":7}`, 400, "unknown field"},
		{"POST", "/v1/policies/shop/rollback", `{"to":7,"change_reason":"worse"}`, 200, `"policy_version":9`},
		{"GET", "/v1/policies/shop", "", 200, "rate: 10/s"},
		{"POST", "/v1/policies", `{"documents":[{"text":"domain: a\npolicies: [{name: x, key: [], limits: unlimited}]\n"},{"text":"domain: b\npolicies: [{name: x, key: [], limits: unlimited}]\n"}]}`, 200, `"policy_version":10`},
		{"DELETE", "/v1/policies/b?dry_run=1", "", 200, `"action":"remove"`},
		{"DELETE", "/v1/policies/b", "", 200, `"policy_version":11`},
		{"DELETE", "/v1/policies/b", "", 404, "no policies of domain"},
	} {
		got := d.Do(t, tt.method, tt.path, tt.body)
		if got.StatusCode != tt.status || !strings.Contains(got.Text, tt.want) {
			t.Errorf("%s %s %s: status %d, %s; want %d with %q", tt.method, tt.path, tt.body, got.StatusCode, got.Text, tt.status, tt.want)
		}
	}
}
