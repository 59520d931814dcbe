package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

func nested(open, end string, depth int) string {
	return strings.Repeat(open, depth) + "1" + strings.Repeat(end, depth)
}

// Documents that are stored already must stay in force, so these bounds refuse only a change.
func TestBoundsOfAChange(t *testing.T) {
	response := func(size int) string { return "response: {body: x, content_type: " + strings.Repeat("a", size-1) + "}" }
	for _, tt := range []struct{ fields, want string }{
		{"match: {plan: “free”}", "curly quote"},
		{"match: {plan: [a, ‘free’]}", "curly quote"},
		{"match: {plan: free\u00a0}", "U+00A0"},
		{"routes: [/log\u200bin]", "U+200B"},
		{"match: {name: [O’Brien, Jones’, ’s-Hertogenbosch, می\u200cروم, '“free”', 'a,']}", ""},
		{"routes: ['/tiles/1,2']", ""},
		{response(4096), ""},
		{response(4097), "4097 bytes"},
		{response(60_000), "60000 bytes"},
		{"response: {body: " + strings.Repeat("a", 4096) + "}", ""},
		{"when: 'size(" + nested("{1:", "}", 4) + ") > 0'", ""},
		{"when: 'size(" + nested("{1:", "}", 5) + ") > 0'", "more than 4 deep"},
		{"when: 'size(" + nested("[", "]", 28) + ") > 0'", "more than 4 deep"},
		{"when: '" + nested("type(", ")", 20) + " == type'", "more than 4 deep"},
		{"when: '" + nested("(1+", ")", 10) + " > 0'", ""},
	} {
		text := doc("shop", "name: a, "+tt.fields)
		if got := parse(t, text).Warnings.Error(); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%.60s: Parse warns %q, want %q", tt.fields, got, tt.want)
		}
		_, err := document.ParseChange("test.yaml", []byte(text))
		if (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%.60s: ParseChange says %v, want %q", tt.fields, err, tt.want)
		}
	}
}

func TestFinalCommaInABlockList(t *testing.T) {
	for route, isRefused := range map[string]bool{"POST /login,": true, "/tiles/1,2": false} {
		text := "domain: shop\npolicies:\n- name: a\n  key: []\n  limits: [{rate: 1/s}]\n  routes:\n  - " + route + "\n"
		if _, err := document.ParseChange("test.yaml", []byte(text)); (err != nil) != isRefused || (isRefused && !errtest.Contains(err, "a comma")) {
			t.Errorf("%s: %v, want a refusal: %t", route, err, isRefused)
		}
	}
}

func TestDeepConditionsOfAChangeAreNotTypeChecked(t *testing.T) {
	var policies []string
	for i := range 1000 {
		policies = append(policies, fmt.Sprintf("name: p%d, when: 'size(%s) > %[1]d'", i, nested("{1:", "}", 28)))
	}
	text := []byte(doc("shop", policies...))
	n := testing.AllocsPerRun(1, func() {
		if _, err := document.ParseChange("test.yaml", text); !errtest.Contains(err, "nested more than 4 deep") {
			t.Errorf("the document is taken, or the error is wrong: %v", err)
		}
	})
	if n > 1e6 {
		t.Errorf("%v allocations, want at most a million", n)
	}
}
