package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

func TestWhen(t *testing.T) {
	s := compile(t, doc("shop",
		`name: beta, group: g, match: {method: GET}, when: 'attr["x-beta"] == "1"'`,
		`name: plain, group: g, match: {method: GET}`,
		`name: other, when: '"user" in attr && attr["domain"] == "shop"'`,
		`name: broken, when: 'int(attr["n"]) > 3'`))
	for _, tt := range []struct{ pairs, want string }{
		{"method=GET x-beta=1 n=1", "beta"},
		{"method=GET x-beta=2 n=1", "plain"},
		{"method=POST x-beta=1 n=4", "broken"},
		{"user=u domain=bank n=0", "other"},
		{"n=many", ""},
	} {
		var pairs []string
		for p := range strings.FieldsSeq(tt.pairs) {
			k, v, _ := strings.Cut(p, "=")
			pairs = append(pairs, k, v)
		}
		var c policy.Choice
		s.Choose(policy.Facts{}, "shop", attributes(pairs...), &c)
		if got := show(&c); got != tt.want || c.Failed > 0 != (tt.want == "") {
			t.Errorf("%s: %q, %d failed, want %q", tt.pairs, got, c.Failed, tt.want)
		}
	}
	contest := s.Explain(policy.Facts{}, "shop", attributes("method", "GET"))
	if why := contest[1].Contenders[0].Why; why != `the request does not meet when: attr["x-beta"] == "1"` {
		t.Errorf("%q", why)
	}
}

func TestTiesOfConditions(t *testing.T) {
	for _, tt := range []struct{ name, a, b, problem, warning string }{
		{"different conditions", `'attr["a"] == "1"'`, `'attr["a"] == "2"'`, "", `may tie with policy "a" on line 3`},
		{"one condition", `'attr["a"] == "1"'`, `'attr["a"] == "1"'`, `ties with policy "a"`, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, warnings, err := policy.Compile(nil, parseAll(t, doc("shop", "name: a, group: g, when: "+tt.a, "name: b, group: g, when: "+tt.b)), 1, secret)
			if tt.problem == "" && err != nil || tt.problem != "" && (err == nil || !strings.Contains(err.Error(), tt.problem)) {
				t.Errorf("error %v, want %q", err, tt.problem)
			}
			if got := strings.Join(warnings, "\n"); tt.warning == "" && got != "" || !strings.Contains(got, tt.warning) {
				t.Errorf("warnings %q, want %q", got, tt.warning)
			}
		})
	}
}

// TestManyConditions wants a refusal where one request may have to evaluate too many.
func TestManyConditions(t *testing.T) {
	many := func(n int, match string) []*document.Document {
		var all []string
		for i := range n {
			all = append(all, fmt.Sprintf(`name: p%d, match: {%s}, when: 'attr["x"] == "%d"'`, i, strings.ReplaceAll(match, "N", fmt.Sprint(i)), i))
		}
		return parseAll(t, doc("shop", all...))
	}
	for _, tt := range []struct {
		name, match string
		policies    int
		refused     bool
	}{
		{"all may match", "", 33, true},
		{"as many as are allowed", "", 32, false},
		{"told apart by values", "client: cN", 500, false},
		{"told apart by beginnings", "path: /vN/**", 500, false},
		{"told apart by endings", `host: "**.N.com"`, 500, false},
		{"told apart by networks", "client_ip: 10.0.N.0/24", 200, false},
		{"one value", "client: c", 33, true},
		{"one beginning", "path: /v/**", 33, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, _, err := policy.Compile(nil, many(tt.policies, tt.match), 1, secret)
			if err != nil != tt.refused || err != nil && !strings.Contains(err.Error(), "name in match what these policies differ in") {
				t.Errorf("%v, want refused %v", err, tt.refused)
			}
		})
	}
}
