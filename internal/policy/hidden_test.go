package policy_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy"
)

func TestPoliciesThatNeverWin(t *testing.T) {
	for _, tt := range []struct {
		name, first, second string
		hidden              bool
	}{
		{"all match the first", "priority: 1", "match: {a: b}", true},
		{"a wider list", "priority: 1, match: {a: [b, c]}", "match: {a: b}", true},
		{"a wider network", "priority: 1, match: {client_ip: 10.0.0.0/8}", "match: {client_ip: 10.1.0.0/16, a: b}", true},
		{"a wider glob", "priority: 1, match: {a: /v1/**}", "match: {a: [/v1/x, /v1/**]}", true},
		{"any value", "priority: 1, match: {a: '*'}", "match: {a: b}", true},
		{"another value", "priority: 1, match: {a: c}", "match: {a: b}", false},
		{"another attribute", "priority: 1, match: {c: b}", "match: {a: b}", false},
		{"a key that others lack", "priority: 1, key: [client]", "match: {a: b}", false},
		{"a condition", `priority: 1, when: 'attr["a"] == ""'`, "match: {a: b}", false},
		{"a schedule", "priority: 1, schedule: {days: Mon}", "match: {a: b}", false},
		{"a shadow", "priority: 1, mode: shadow", "match: {a: b}", false},
		{"the more specific first", "match: {a: b}", "match: {}", false},
	} {
		_, warnings, err := policy.Compile(nil, parseAll(t, doc("shop", "name: first, group: g, "+tt.first, "name: second, group: g, "+tt.second)), 1, secret)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(warnings, "; "); strings.Contains(got, `never applies: policy "first" on line 3 comes first`) != tt.hidden || !tt.hidden && got != "" {
			t.Errorf("%s: warnings %q, want one: %v", tt.name, got, tt.hidden)
		}
	}
}
