package admin_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestPoliciesArePagedOnlyIfAsked(t *testing.T) { bubble.Run(t, testPoliciesArePagedOnlyIfAsked) }

func testPoliciesArePagedOnlyIfAsked(t *testing.T) {
	var documents []string
	for i := range 121 {
		documents = append(documents, fmt.Sprintf("domain: d%03d\npolicies: [{name: a, key: [], limits: unlimited}]\n", i))
	}
	n := apitest.Open(t, documents...)
	for query, want := range map[string]int{"": 121, "?_=123": 121, "?limit=5": 5, "?limit=0": 100, "?cursor=": 100, "?cursor=ZDAwOQ": 100} {
		var got body.Policies
		if err := json.Unmarshal([]byte(n.Do(t, "GET", "/v1/policies"+query, "").Text), &got); err != nil {
			t.Fatal(err)
		}
		if len(got.Documents) != want || (got.NextCursor == "") != (want == 121) {
			t.Errorf("%q: %d documents and the cursor %q, want %d", query, len(got.Documents), got.NextCursor, want)
		}
	}
}

func TestGetIgnoresUnknownParameters(t *testing.T) { bubble.Run(t, testGetIgnoresUnknownParameters) }

func testGetIgnoresUnknownParameters(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	for _, path := range []string{
		"/v1/policies", "/v1/policies/shop", "/v1/policies/shop/history", "/v1/history", "/v1/factors", "/v1/emergencies",
		"/v1/clients/shop", "/v1/lists/shop", "/v1/members", "/healthz", "/readyz",
	} {
		want := n.Do(t, "GET", path, "")
		for _, query := range []string{"?_=123", "?a=1&a=2", "?%zz=1&b=%1&c;d"} {
			if got := n.Do(t, "GET", path+query, ""); got.StatusCode != 200 || got.Text != want.Text {
				t.Errorf("%s%s: status %d, %s; want %s", path, query, got.StatusCode, got.Text, want.Text)
			}
		}
	}
	for _, query := range []string{"?version=x&_=1", "?version=%1", "?limit=1&limit=2", "?version=7;a=1"} {
		if got := n.Do(t, "GET", "/v1/policies"+query, ""); got.StatusCode != 400 {
			t.Errorf("%s: status %d, want 400 for a known parameter that cannot be read", query, got.StatusCode)
		}
	}
	if got := n.Do(t, "DELETE", "/v1/lists/shop/a?dry_run=1", ""); got.StatusCode != 400 {
		t.Errorf("a change with an unknown parameter: status %d, want 400", got.StatusCode)
	}
}
