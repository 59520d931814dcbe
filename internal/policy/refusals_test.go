package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

// stored compiles texts as a node does with those of its log. They may have warnings.
func stored(t *testing.T, texts ...string) *policy.Snapshot {
	t.Helper()
	s, _, err := policy.Compile(nil, parseAll(t, texts...), 1, policy.Secret{})
	if err != nil {
		t.Fatalf("stored documents do not load: %v", err)
	}
	return s
}

// wantRefusal checks that stored texts load, and that a change with them is refused unless want is empty.
func wantRefusal(t *testing.T, want string, texts ...string) {
	t.Helper()
	stored(t, texts...)
	text := strings.Join(texts, "---\n")
	docs, err := document.LoadChange([]document.Source{{Name: "a.yaml", Text: []byte(text)}})
	if err == nil {
		_, _, err = policy.CompileChange(docs)
	}
	if !errtest.ContainsIf(want != "", err, want) {
		t.Errorf("%sgot %v, want %q", text, err, want)
	}
}

func TestRefusalsOfAChange(t *testing.T) {
	const strict, lax, exempt = "key: [user], limits: [{rate: 2/h}]", "key: [user], limits: [{rate: 100/h}]", "key: [], limits: unlimited"
	many := strings.Repeat("/{a}", 17)
	for _, tt := range []struct{ a, b, want string }{
		{strict, "routes: [ANY /login], " + strict, `as in "/login"`},
		{strict, "routes: ['/admin/[id]'], " + strict, `write "/admin/*"`},
		{strict, "routes: ['" + many + "'], " + strict, "a glob has at most 16"},
		{strict, "match: {path: '" + many + "'}, " + strict, "a glob has at most 16"},
		{strict, "match: {host: .example.org}, " + strict, "matches no host"},
		{strict, `when: 'attr["path"] == "/api/*"', ` + strict, "the star in"},
		{strict, "routes: [PURGE /cache, '/u/{id}', /v1/a:get], match: {host: Shop.example}, " + strict, ""},
		{strict, "match: {method: post, path: login, host: 'db:5432'}, " + strict, ""},

		{strict, "match: {plan: pro}, priority: 1, " + lax, "give this one group: a"},
		{"priority: -1, " + strict, "match: {plan: pro}, " + lax, "give this one group: a"},
		{"key: [], limits: [{algorithm: concurrency, permits: 1, ttl: 1m}]",
			"priority: 1, key: [], limits: [{algorithm: concurrency, permits: 9, ttl: 1m}]", "give this one group: a"},
		{strict, "group: a, match: {plan: pro}, priority: 1, " + lax, ""},
		{strict, "match: {plan: pro}, " + lax, ""},
		{"id: free, " + strict, "group: free, match: {plan: pro}, " + lax, `no other policy is in the group "free": to replace it, give this one group: a`},
		{"routes: [/login], " + strict, "group: plans, " + lax, ""},
		{"key: [client_ip], limits: [{rate: 2/h}]", "group: plans, match: {plan: pro}, " + lax, ""},
		{lax, "group: extra, routes: [/login], " + strict, ""},
		{lax, "match: {plan: free}, priority: 1, " + strict, ""},
		{"match: {plan: free}, " + strict, "match: {plan: pro}, priority: 1, " + lax, ""},
		{strict, "priority: 1, key: [], limits: [{rate: 100/h}]", ""},
		{"key: [user], limits: [{rate: 10000/day}]", "priority: 1, key: [user], limits: [{rate: 100/s}]", ""},

		{strict, "routes: [/health], " + exempt, "give this one group: a and priority: 1"},
		{"routes: [/api/**], " + strict, "group: a, routes: [/api/health], " + exempt, "ranks above it"},
		{"routes: [GET /api/**], " + strict, "group: a, routes: [/api/search], " + lax, "never applies to GET, HEAD"},
		{strict, "group: a, priority: 1, routes: [/health], " + exempt, ""},
		{"routes: [/api/**], " + strict, "routes: [/health], " + exempt, ""},
		{"priority: 1, " + strict, "group: a, routes: [/a], " + lax, ""},
		{strict, "mode: off, routes: [/health], " + exempt, ""},

		{"routes: ['/u/{id}'], " + strict, "group: a, routes: ['/u/*'], " + lax, "ties with"},
		{"routes: ['/u/{id}'], " + strict, "group: a, routes: ['/u/:name'], " + lax, "ties with"},
		{"match: {method: post}, " + strict, "group: a, match: {method: POST}, " + lax, "ties with"},
		{strict, "routes: ['/u/{id}', '/u/*'], " + strict, ""},
		{strict, "match: {path: ['/u/{id}', '/u/*'], method: [post, POST]}, " + strict, ""},
	} {
		wantRefusal(t, tt.want, doc("shop", "name: a, "+tt.a, "name: b, "+tt.b))
	}
	wantRefusal(t, "", doc("shop", "name: total", "name: free, group: plan, match: {plan: free}, "+strict,
		"name: gold, group: plan, match: {plan: gold}, "+exempt))
}

func TestStoredParametersMayNeedManyConditions(t *testing.T) {
	var policies []string
	for i := range 40 {
		policies = append(policies, fmt.Sprintf(`name: p%d, match: {path: '/u/{id%[1]d}'}, when: 'attr["a"] == "%[1]d"'`, i))
	}
	wantRefusal(t, "40 conditions", doc("shop", policies...))
}

func TestLeakyBucketsWithDifferentKeys(t *testing.T) {
	const leaky = ", limits: [{algorithm: leaky_bucket, rate: 1/s, burst: 10}]"
	const each, total, refused = "name: a, key: [user]" + leaky, "name: b, key: []" + leaky, "make one of them a token_bucket"
	for _, tt := range []struct{ a, b, want string }{
		{each, total, refused},
		{each + ", routes: [/v1/**]", total + ", match: {method: GET}", refused},
		{each + `, when: 'attr["a"] == "1"'`, total, refused},
		{each, "name: b, key: []", ""},
		{each, "name: b, key: [user]" + leaky, ""},
		{each, total + ", group: a", ""},
		{each, total + ", mode: shadow", ""},
		{each + ", routes: [/v1/**]", total + ", routes: [/v2/**]", ""},
		{each + `, when: 'attr["a"] == "1"'`, total + `, when: 'attr["a"] != "1"'`, ""},
	} {
		wantRefusal(t, tt.want, doc("shop", tt.a, tt.b))
	}
	wantRefusal(t, refused, doc("shop", each), doc("*", total))
	wantRefusal(t, "", doc("shop", each), doc("*", total+", match: {domain: other}"))
	wantRefusal(t, "", doc("shop", each), doc("other", total))
}

func TestParametersAndLetterCase(t *testing.T) {
	wantChoices(t, []string{
		"name: user, routes: ['GET /users/{id}', '/orgs/:org/members']",
		"name: order, match: {path: '/orders/{id}'}",
		"name: write, match: {method: [post, 'pu*']}",
	}, map[string]string{
		"GET /users/7":           "user",
		"GET /Users/7/":          "user",
		"GET /users/{id}":        "user",
		"GET /users/":            "",
		"GET /users/7/orders":    "",
		"GET /orgs/acme/members": "user",
		"GET /orders/7":          "order",
		"GET /orders/":           "",
		"POST /":                 "write",
		"post /":                 "write",
		"PUT /":                  "write",
	})
	s := compile(t, doc("shop", "name: a, match: {host: '*.Shop.example'}"))
	for host, want := range map[string]string{"www.shop.example": "a", "www.Shop.example": "a", "shop.example": ""} {
		var c policy.Choice
		if s.Choose(policy.Facts{}, "shop", []policy.Attribute{{Key: "host", Value: host}}, &c); show(&c) != want {
			t.Errorf("%s: chose %q, want %q", host, show(&c), want)
		}
	}
}

func TestRequestsInAnotherLetterCase(t *testing.T) {
	wantChoices(t, []string{
		"name: write, match: {method: [POST, 'PU*', PURGE]}",
		"name: rpc, match: {method: 'get*'}",
		`name: remove, when: 'attr["method"] == "DELETE"'`,
		"name: edit, group: g, routes: [PATCH /a/**]",
		"name: free, group: g, routes: [PATCH /a/free], key: [], limits: unlimited",
	}, map[string]string{
		"post /": "write", "Put /": "write", "purge /": "write", "posts /": "",
		"get /": "rpc", "GET /": "",
		"delete /":   "remove",
		"patch /a/b": "edit", "patch /a;v=1/b": "edit",
	})
	s := compile(t, doc("shop", "name: a, match: {method: POST, host: '*.shop.example', path: /a}"))
	request := []policy.Attribute{{Key: "method", Value: "post"}, {Key: "host", Value: "WWW.Shop.example"}, {Key: "path", Value: "/a;v=1"}}
	var c policy.Choice
	allocations := testing.AllocsPerRun(10, func() { s.Choose(policy.Facts{}, "shop", request, &c) })
	if show(&c) != "a" || allocations > 0 {
		t.Errorf("%v: chose %q with %v allocations, want a with none", request, show(&c), allocations)
	}
}

func TestTheUsualSpellingWinsAStoredTie(t *testing.T) {
	s := stored(t, doc("shop",
		"name: a, group: g, routes: ['/u/{id}']", "name: b, group: g, routes: ['/u/*']",
		"name: c, group: h, match: {method: post}", "name: d, group: h, match: {method: POST}"))
	for line, want := range map[string]string{"GET /u/7": "b", "POST /": "d", "post /": "d"} {
		var c policy.Choice
		if s.Choose(policy.Facts{}, "shop", requestOf(line), &c); show(&c) != want {
			t.Errorf("%s: chose %q, want %q", line, show(&c), want)
		}
	}
}
