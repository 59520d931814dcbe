package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/policy"
)

func TestPathParameters(t *testing.T) {
	policies := []string{
		"name: v1, group: api, match: {path: /v1/**}",
		"name: health, group: api, match: {path: /v1/health}, limits: unlimited",
		"name: styles, group: api, priority: 1, match: {path: ['**.css', '/v1/free;v=1']}, limits: unlimited",
		`name: scripts, group: api, priority: 1, when: 'attr.path.endsWith(".js")', limits: unlimited`,
		"name: login, match: {path: /login}",
		"name: literal, match: {path: '/a;v=1'}",
		`name: condition, when: 'attr.path == "/when"'`,
	}
	for _, others := range []int{0, 20} { // few policies are walked, and many are looked up
		for i := range others {
			policies = append(policies, fmt.Sprintf("name: p%d, match: {path: /p%[1]d}", i))
		}
		s := compile(t, doc("shop", policies...))
		for path, want := range map[string]string{
			"/v1/a.css":       "styles",
			"/v1;x/a.css":     "styles",
			"/v1/a.css;x":     "v1",
			"/v1/orders;.css": "v1",
			"/v1/orders;.js":  "v1",
			"/v1/a.js":        "scripts",
			"/v1/free;v=1":    "styles",
			"/v1/free;v=2":    "v1",
			"/v1;x/orders":    "v1",
			"/v1/orders;x":    "v1",
			"/v1/health":      "health",
			"/v1/health;x":    "v1",
			"/v1;x/health":    "v1",
			"/login;a=b":      "login",
			"/a;v=1":          "literal",
			"/a;v=2":          "",
			"/when;x":         "condition",
		} {
			wantChosen := want
			if slices.Contains([]string{"health", "styles", "scripts"}, want) {
				wantChosen = "exempt"
			}
			if got := chosen(s, "shop", "path", path); got != wantChosen {
				t.Errorf("%d more policies, %s: chose %q, want %q", others, path, got, wantChosen)
			}
			var winners []string
			for _, contest := range s.Explain(policy.Facts{}, "shop", attributes("path", path)) {
				at := slices.IndexFunc(contest.Contenders, func(c policy.Contender) bool { return c.Outcome == policy.Wins })
				if at >= 0 {
					winners = append(winners, contest.Contenders[at].Policy.Name)
				}
			}
			if got := strings.Join(winners, " "); got != want {
				t.Errorf("%d more policies, %s: explained %q, want %q", others, path, got, want)
			}
		}
	}
}

func TestParametersGetNoMoreGenerousLimit(t *testing.T) {
	s := compile(t, doc("shop", "name: v1, group: api, match: {path: /v1/**}",
		"name: styles, group: api, priority: 1, match: {path: ['**.css', '/v1/free;v=1']}", "name: rest, group: api, priority: -1"))
	for path, want := range map[string]string{
		"/v1/orders;.css": "v1 styles", "/a;.css": "styles rest", "/v1/a.css": "styles", "/v1;x/a.css": "styles", "/v1/free;v=1": "styles",
	} {
		if got := chosen(s, "shop", "path", path); got != want {
			t.Errorf("%s: chose %q, want %q", path, got, want)
		}
		contenders := s.Explain(policy.Facts{}, "shop", attributes("path", path))[0].Contenders
		for _, c := range contenders {
			if (c.Outcome == policy.Wins) != strings.Contains(want, c.Policy.Name) {
				t.Errorf("%s: %s is explained as %s, want the winners %q", path, c.Policy.Name, c.Outcome, want)
			}
		}
	}
}

func TestLongParametersGetNoExemption(t *testing.T) {
	s := compile(t, doc("shop", "name: v1, group: api, match: {path: /v1/**}",
		"name: styles, group: api, priority: 1, match: {path: '**.css'}, limits: unlimited"))
	long := strings.Repeat("a", 3000)
	for i, tt := range []struct{ target, want string }{
		{"/v1/" + long + ".css", "exempt"},
		{"/v1/orders;" + long + ".css", "v1"},
		{"/v1;" + long[:1015] + "/orders;" + long + ".css", "v1"}, // neither end has the last semicolon
	} {
		path, _ := httpattr.Path(tt.target)
		pairs := []string{"path", path}
		for name, ends := range (httpattr.Request{Target: tt.target}).Ends() {
			pairs = append(pairs, name, ends)
		}
		if got := chosen(s, "shop", pairs...); got != tt.want {
			t.Errorf("target %d: chose %q, want %q", i, got, tt.want)
		}
	}
}

func TestPathParametersAvoidNoBlock(t *testing.T) {
	s := compile(t, doc("shop", "name: all")+"clients: {attribute: path}\n")
	facts := policy.Facts{Records: known(t,
		`{"domain":"shop","name":"closed","action":"block","attribute":"path","entries":[{"value":"/admin"},{"value":"/a;v=1"}]}`,
		`{"domain":"shop","name":"open","action":"allow","attribute":"path","entries":[{"value":"/health"}]}`,
		`{"domain":"shop","id":"/old","access":"block"}`)}
	for path, want := range map[string]policy.Access{
		"/admin;x":  policy.Block,
		"/old;x":    policy.Block,
		"/a;v=1":    policy.Block,
		"/a":        policy.NoAccess,
		"/health":   policy.Allow,
		"/health;x": policy.NoAccess,
	} {
		var c policy.Choice
		request := attributes("path", path)
		allocs := testing.AllocsPerRun(10, func() { s.Choose(facts, "shop", request, &c) })
		if c.Access != want || allocs > 0 {
			t.Errorf("%s: access %v with %v allocations, want %v with none", path, c.Access, allocs, want)
		}
	}
}

func TestKeysDropPathParameters(t *testing.T) {
	s := compile(t, doc("shop", "name: plain, key: [path]", "name: template, key: [{path: [template]}]")+
		"templates: {path: ['/v1/orders/{id}']}\n")
	var want, got, byName policy.Choice
	s.Choose(policy.Facts{}, "shop", attributes("path", "/v1/orders/7"), &want)
	const path = "/v1;x/orders/7;y"
	request := attributes("path", path)
	if allocs := testing.AllocsPerRun(10, func() { s.Choose(policy.Facts{}, "shop", request, &got) }); allocs > 0 {
		t.Errorf("Choose allocates %v times", allocs)
	}
	if len(got.Winners) != 2 {
		t.Fatalf("%s: chose %q, want both policies", path, show(&got))
	}
	var reader policy.Reader
	reader.Load(s, policy.Facts{}, "shop", request)
	for i, shown := range []string{"/v1/orders/7", "/v1/orders/{id}"} {
		p := got.Winners[i].Policy
		if err := s.ByName(policy.Facts{}, "shop", p.Name, request, &byName); err != nil {
			t.Fatal(err)
		}
		if hash := want.Winners[i].Hash; got.Winners[i].Hash != hash || byName.Winners[0].Hash != hash {
			t.Errorf("%s: %s has a bucket of its own", p.Name, path)
		}
		part := &p.Spec().Key[0]
		if read := string(reader.AppendPart(nil, part)); read != shown || part.Spell(path) != shown {
			t.Errorf("%s: the key is shown as %q and %q, want %q", p.Name, read, part.Spell(path), shown)
		}
	}
}
