package policy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/policy"
)

func TestPathParameters(t *testing.T) {
	policies := []string{
		"name: v1, group: api, match: {path: /v1/**}",
		"name: health, group: api, match: {path: /v1/health}, limits: unlimited",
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
			"/v1;x/orders": "v1",
			"/v1/orders;x": "v1",
			"/v1/health":   "exempt",
			"/v1/health;x": "v1",
			"/v1;x/health": "v1",
			"/login;a=b":   "login",
			"/a;v=1":       "literal",
			"/a;v=2":       "",
			"/when;x":      "condition",
		} {
			if got := chosen(s, "shop", "path", path); got != want {
				t.Errorf("%d more policies, %s: chose %q, want %q", others, path, got, want)
			}
			var winners []string
			for _, contest := range s.Explain(policy.Facts{}, "shop", attributes("path", path)) {
				at := slices.IndexFunc(contest.Contenders, func(c policy.Contender) bool { return c.Outcome == policy.Wins })
				if at >= 0 {
					winners = append(winners, contest.Contenders[at].Policy.Name)
				}
			}
			if got := strings.Join(winners, " "); got != strings.Replace(want, "exempt", "health", 1) {
				t.Errorf("%d more policies, %s: explained %q, want %q", others, path, got, want)
			}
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
