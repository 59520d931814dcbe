package admin_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/cases"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestExplain(t *testing.T) { bubble.Run(t, testExplain) }

func testExplain(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	for _, tt := range []struct {
		name, body string
		status     int
		has        []string
	}{
		{"now", `{"domain":"shop","attributes":{"client":"a","x":"y"}}`, 200, []string{`"verdict":{"allowed":true`, `"ignored":["x"]`, `"outcome":"wins"`, `"limit_name":"pace"`, `"key":{"client":"a"}`, `"client":null`}},
		{"later", `{"domain":"shop","attributes":{"client":"a"},"at":"2027-01-01T00:00:00Z"}`, 200, []string{`"at":"2027-01-01T00:00:00Z"`, `"reason":"ok"`}},
		{"by another document", `{"domain":"shop","attributes":{"client":"a"},"documents":[{"text":"domain: shop\npolicies: [{name: x, key: [], limits: unlimited}]\n"}]}`, 200, []string{`"reason":"exempt"`, `"policy":"x"`}},
		{"a condition that fails", `{"domain":"shop","documents":[{"text":"domain: shop\npolicies: [{name: x, when: 'int(attr[\"n\"]) > 1', key: [], limits: unlimited}]"}]}`, 200, []string{"when cannot be evaluated"}},
		{"by a wrong document", `{"domain":"shop","documents":[{"text":"domain: shop\n"}]}`, 400, []string{"documents[0]:1:1: policies: missing"}},
		{"by an earlier version", `{"domain":"shop","attributes":{"client":"a"},"version":7}`, 200, []string{`"policy":"per-client","outcome":"wins"`}},
		{"by a version that is not", `{"domain":"shop","attributes":{"client":"a"},"version":99}`, 404, []string{"weir policy history"}},
		{"unknown field", `{"domain":"shop","attribute":{}}`, 400, []string{`unknown field \"attribute\"`}},
		{"no domain", `{"attributes":{"client":"a"}}`, 400, []string{"domain"}},
	} {
		got := n.Do(t, "POST", "/v1/explain", tt.body)
		if got.StatusCode != tt.status {
			t.Errorf("%s: status %d, %s", tt.name, got.StatusCode, got.Text)
		}
		for _, part := range tt.has {
			if !strings.Contains(got.Text, part) {
				t.Errorf("%s: %s lacks %s", tt.name, got.Text, part)
			}
		}
		if strings.Contains(got.Text, `"verdict"`) != (tt.name == "now") {
			t.Errorf("%s: the verdict is unexpected or missing: %s", tt.name, got.Text)
		}
	}
}

// The requests of package internal/policy/cases get the same answers from a node, as far as they need no
// records.
func TestExplainTheCompany(t *testing.T) { bubble.Run(t, testExplainTheCompany) }

func testExplainTheCompany(t *testing.T) {
	const dir = "../../policy/cases/testdata/"
	type text struct {
		Text string `json:"text"`
	}
	var documents []text
	for _, name := range []string{"company/all.yaml", "company/shop.yaml"} {
		documents = append(documents, text{string(read(t, dir+name))})
	}
	rows, err := cases.Parse("requests.yaml", read(t, dir+"requests.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	n, asked := apitest.Open(t, apitest.Shop), 0
	if got := n.Do(t, "PUT", "/v1/clients/shop/another", `{"tier":"gold"}`); got.StatusCode != 200 { // no row names its own tier
		t.Fatalf("status %d, %s", got.StatusCode, got.Text)
	}
	for _, row := range rows {
		if row.Client != nil {
			continue
		}
		asked++
		question, err := json.Marshal(map[string]any{"domain": row.Domain, "attributes": row.Attributes, "at": row.At, "documents": documents})
		if err != nil {
			t.Fatal(err)
		}
		got := n.Do(t, "POST", "/v1/explain", string(question))
		var e policy.Explanation
		if err := json.Unmarshal([]byte(got.Text), &e); err != nil || got.StatusCode != 200 {
			t.Fatalf("row %d: status %d, %s", row.Row, got.StatusCode, got.Text)
		}
		if differs, err := row.Compare(&e); err != nil || len(differs) > 0 {
			t.Errorf("row %d: %v %s", row.Row, err, strings.Join(differs, "; "))
		}
	}
	if asked < 20 {
		t.Errorf("%d rows were asked", asked)
	}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// An explanation names no winner that a check would not have had.
func TestExplainAfterChanges(t *testing.T) { bubble.Run(t, testExplainAfterChanges) }

func testExplainAfterChanges(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	n.Do(t, "PUT", "/v1/policies/*", "domain: '*'\npolicies: [{name: later, labels: {owner: growth}, key: [], limits: unlimited}]")
	n.Do(t, "PUT", "/v1/clients/shop/mallory", `{"access":"block"}`)
	for _, tt := range []struct{ body, has, lacks string }{
		{`{"domain":"shop"}`, `"labels":{"owner":"growth"}`, "blocked"},
		{`{"domain":"shop","version":7}`, "per-client", "later"},
		{`{"domain":"other","version":8}`, "later", "per-client"},
		{`{"domain":"shop","attributes":{"client":"mallory"}}`, "blocked by client", "wins"},
		{`{"domain":"shop","at":"9999-01-01T00:00:00Z"}`, "1971 to 2261", "groups"},
	} {
		if got := n.Do(t, "POST", "/v1/explain", tt.body).Text; !strings.Contains(got, tt.has) || strings.Contains(got, tt.lacks) {
			t.Errorf("%s: %s, want %q and not %q", tt.body, got, tt.has, tt.lacks)
		}
	}
}
