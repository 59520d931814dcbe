package policy_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/applied"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

// requestOf returns the attributes that a proxy sends for "GET /a", or for "/a" without a method.
func requestOf(line string) (all []policy.Attribute) {
	r := httpattr.Request{Target: line}
	if !strings.HasPrefix(line, "/") {
		r.Method, r.Target, _ = strings.Cut(line, " ")
	}
	for name, value := range r.Attributes() {
		all = append(all, policy.Attribute{Key: name, Value: value})
	}
	for name, value := range r.Ends() {
		all = append(all, policy.Attribute{Key: name, Value: value})
	}
	if raw, _ := urlpath.Raw(r.Target); raw != "" {
		all = append(all, policy.Attribute{Key: urlpath.RawAttribute, Value: raw})
	}
	return all
}

// wantChoices checks what applies to each request, and that explanations agree. It does so with few policies, which are
// walked, and with many, which are looked up.
func wantChoices(t *testing.T, policies []string, want map[string]string) {
	t.Helper()
	for _, others := range []int{0, 20} {
		for i := range others {
			policies = append(policies, fmt.Sprintf("name: p%d, match: {path: /p%[1]d}", i))
		}
		s := compile(t, doc("shop", policies...))
		for line, want := range want {
			var c policy.Choice
			s.Choose(policy.Facts{}, "shop", requestOf(line), &c)
			if got := show(&c); got != want {
				t.Errorf("%d more policies, %.60s: chose %q, want %q", others, line, got, want)
			}
			listed := map[string]bool{}
			for _, contest := range s.Explain(policy.Facts{}, "shop", requestOf(line)) {
				for _, p := range contest.Contenders {
					chosen := slices.Contains(c.Unlimited, p.Policy) ||
						slices.ContainsFunc(c.Winners, func(w policy.Winner) bool { return w.Policy == p.Policy })
					if chosen != (p.Outcome <= policy.Reported) || listed[p.Policy.Name] {
						t.Errorf("%.60s: %s is explained as %s (%s), but the choice is %q", line, p.Policy.Name, p.Outcome, p.Why, show(&c))
					}
					listed[p.Policy.Name] = true
				}
			}
		}
	}
}

const metered = ", meter: true, limits: [{algorithm: fixed_window, rate: 100/day}]"

func TestRoutes(t *testing.T) {
	long := strings.Repeat("X", 3000)
	wantChoices(t, []string{
		"name: login, routes: ['POST /login', 'post /login.*']",
		"name: lines, routes: ['GET /v1/orders/*/lines']",
		"name: item, routes: ['/items/*']",
		"name: top, routes: ['PUT /*']",
		"name: archive, routes: ['/files/*.Zip']",
	}, map[string]string{
		"POST /login":                    "login",
		"POST /LOGIN/":                   "login",
		"post /login":                    "login",
		"POST /login;x":                  "login",
		"POST /Login;x/":                 "login",
		"POST /login.json":               "login",
		"POST /Login." + long:            "login",
		"/login":                         "login top",
		"GET /login":                     "",
		"POST /login/x":                  "",
		"HEAD /v1/orders/7/lines":        "lines",
		"GET /V1/orders/a%2Fb/lines/":    "lines",
		"GET /v1/orders/7/8/lines":       "",
		"GET /items/7":                   "item",
		"GET /items/":                    "",
		"PUT /a":                         "top",
		"PUT /":                          "",
		"GET /files/" + long + ".Zip":    "archive",
		"GET /FILES/" + long + ".zip/":   "archive",
		"GET /FILES/" + long + ".zip;v1": "archive",
	})
}

func TestNoSpellingGetsALaxerPolicy(t *testing.T) {
	wantChoices(t, []string{
		"name: others, group: api",
		"name: v1, group: api, routes: ['/v1/**']",
		"name: export, group: api, routes: ['POST /v1/export']",
		"name: user, group: api, routes: ['GET /v1/getUser', 'GET /v1/items/']",
		"name: health, group: api, routes: ['GET /v1/health', '/v1/Status/'], limits: unlimited",
		"name: styles, group: api, priority: 1, routes: ['/v1/**.css']",
		"name: trial, group: api, mode: shadow, routes: ['/v2/**']",
	}, map[string]string{
		"POST /v1/export":      "export",
		"POST /v1/export/":     "v1 export",
		"POST /V1/export":      "others v1 export",
		"/v1/export":           "v1 export",
		"POST /v1/Export;.css": "v1 export styles",
		"GET /v1/getUser":      "user",
		"GET /v1/items/":       "user",
		"GET /v1/getuser":      "v1 user",
		"GET /v1/Other":        "v1",
		"GET /v1/health":       "exempt",
		"GET /v1/Status/":      "exempt",
		"/v1/Status/":          "exempt",
		"GET /v1/Health":       "v1",
		"GET /v1/health/":      "v1",
		"GET /v1/health;x":     "v1",
		"/v1/health":           "v1",
		"GET /V2/a":            "others trial:shadow",
	})
}

func TestAGroupBillsOnce(t *testing.T) {
	wantChoices(t, []string{
		"name: others, group: api" + metered,
		"name: users, group: api, routes: ['/v1/users/*']" + metered,
		"name: me, group: api, routes: ['/v1/users/me']" + metered,
		"name: search, group: api, routes: ['/v1/search']",
		"name: styles, group: api, routes: ['/v2/**.css']" + metered,
	}, map[string]string{
		"GET /v2/a;.css":    "styles",
		"GET /v1/users/Ann": "users",
		"GET /v1/users/ME":  "me",
		"GET /V1/users/ann": "users",
		"GET /v1/Search":    "others search",
	})
}

func TestRoutesThatShareAnIDChargeOnce(t *testing.T) {
	wantChoices(t, []string{
		"name: all, id: quota, group: api, routes: ['/**']",
		"name: v1, id: quota, group: api, routes: ['/v1/**', '/v1/a']",
	}, map[string]string{"GET /v1/a": "v1", "GET /V1/a": "v1", "GET /v1/A": "v1"})
}

func TestRoutesFoldThePathInKeys(t *testing.T) {
	s := compile(t, doc("shop", "name: plain, routes: ['/**'], key: [path]", "name: template, routes: ['/**'], key: [{path: template}]")+
		"templates: {path: ['/v1/getOrder/{id}/', '/v1/getorder/{id}']}\n")
	var want, got policy.Choice
	s.Choose(policy.Facts{}, "shop", requestOf("GET /v1/getorder/é"), &want)
	for _, line := range []string{"GET /v1/getOrder/É/", "GET /V1;x/GETORDER/é;y"} {
		request := requestOf(line)
		if allocs := testing.AllocsPerRun(10, func() { s.Choose(policy.Facts{}, "shop", request, &got) }); allocs > 0 {
			t.Errorf("%s: Choose allocates %v times", line, allocs)
		}
		if len(got.Winners) != 2 {
			t.Fatalf("%s: chose %q, want both policies", line, show(&got))
		}
		var reader policy.Reader
		reader.Load(s, policy.Facts{}, "shop", request)
		for i, shown := range []string{"/v1/getorder/é", "/v1/getOrder/{id}/"} {
			part := &got.Winners[i].Policy.Spec().Key[0]
			read, spelled := string(reader.AppendPart(nil, part)), part.Spell(reader.Value("path"))
			if got.Winners[i].Hash != want.Winners[i].Hash || read != shown || spelled != shown {
				t.Errorf("%s: the key is shown as %q and %q, want the bucket of %q", line, read, spelled, shown)
			}
		}
	}
}

func TestRoutesRankAndTieAsMatchDoes(t *testing.T) {
	for _, c := range []struct{ a, b, problem string }{
		{"routes: ['GET /a']", "match: {method: HEAD, path: /a}", "ties with"},
		{"routes: ['/a/*', '/b']", "routes: ['/c', '/*/b']", "ties with"},
		{"routes: ['/a/*']", "routes: ['/**'], priority: 1, match: {path: /a}", "routes and match both name path"},
		{"routes: ['/a/*']", "routes: ['/a/*', '/b'], priority: -1", "policies[b].routes[/a/*]: never applies"},
		{"routes: ['GET /a', '/a/*', '/*/b']", "routes: ['POST /a']", ""},
		{"routes: ['/a']", "routes: ['/A'], match: {method: [PUT]}", ""},
	} {
		var warnings []string
		d, err := document.Parse("a.yaml", []byte(doc("shop", "name: a, group: g, "+c.a, "name: b, group: g, "+c.b)))
		if err == nil {
			_, warnings, err = policy.Compile(nil, []*document.Document{d}, 1, secret)
		}
		if got := fmt.Sprint(err, warnings); (c.problem == "") != (got == "<nil> []") || !strings.Contains(got, c.problem) {
			t.Errorf("%s beside %s: got %s, want %q", c.a, c.b, got, c.problem)
		}
	}
}

func TestBadRoutes(t *testing.T) {
	for routes, want := range map[string]string{
		"/a":                   "want a list of 1 to 256 routes",
		"[]":                   "want a list of 1 to 256 routes",
		"[login]":              `"login" is not a route`,
		"['GET /a?b=1']":       "without query and escapes",
		"['/a/***']":           "more than two stars",
		"['GET /a', 'get /a']": "repeated",
	} {
		if _, err := document.Parse("a.yaml", []byte(doc("shop", "name: a, routes: "+routes))); !errtest.Contains(err, want) {
			t.Errorf("%s: got %v, want %q", routes, err, want)
		}
	}
	for _, routes := range []string{"['/a/[id]']", "['/a/:id.json']", "['/a/.*']", "['/a//b']", "['PSOT /a']"} {
		if d := parseAll(t, doc("shop", "name: a, routes: "+routes))[0]; len(d.Warnings) != 1 ||
			strings.Contains(fmt.Sprint(d.Warnings), "but match") {
			t.Errorf("%s: the warnings are %v, want one that is not about match", routes, d.Warnings)
		}
	}
}

func TestRoutesAreDescribed(t *testing.T) {
	for _, c := range []struct {
		policy, request string
		want            map[string]string
		partial         bool
	}{
		{"routes: ['GET /a/*']", "GET /a/1", map[string]string{"method": "GET|HEAD", "path": "(?:/[aA]/[^/]+)/?"}, false},
		{"routes: ['GET /a/{id}']", "GET /a/1", map[string]string{"method": "GET|HEAD", "path": "(?:/[aA]/[^/]+)/?"}, false},
		{"match: {method: post, path: '/a/:id'}", "POST /a/1", map[string]string{"method": "post|POST", "path": "/a/[^/]+"}, false},
		{"routes: ['GET /a/*']", "/a/1", map[string]string{"path": "(?:/[aA]/[^/]+)/?"}, false},
		{"routes: ['/A/', '/b'], limits: unlimited", "GET /b", map[string]string{"path": "/A/|/b"}, false},
		{"routes: ['PUT /1', 'POST /2']", "PUT /1", map[string]string{"method": "POST|PUT", "path": "(?:/1)/?|(?:/2)/?"}, true},
	} {
		s, request := compile(t, doc("shop", "name: a, "+c.policy)), requestOf(c.request)
		var choice policy.Choice
		s.Choose(policy.Facts{}, "shop", request, &choice)
		got := s.Describe(new(applied.Buffer), "shop", request, &choice).Policies[0]
		if !maps.Equal(got.Match, c.want) || got.Partial != c.partial {
			t.Errorf("%s: got %q, partial %t; want %q, %t", c.policy, got.Match, got.Partial, c.want, c.partial)
		}
		for _, a := range request {
			if expr, ok := got.Match[a.Key]; ok && !regexp.MustCompile("^(?:"+expr+")$").MatchString(a.Value) {
				t.Errorf("%s: %s does not match its own request", c.policy, expr)
			}
		}
	}
}

func TestRoutesAreDescribedByMethod(t *testing.T) {
	const one, two = "(?:/1)/?", "(?:/2)/?"
	for _, c := range []struct {
		policy, request string
		want            map[string]string
		exact           bool
	}{
		{"routes: ['PUT /1', 'POST /1']", "PUT /1", nil, false},
		{"routes: ['PUT /1', '/1', '/2']", "PUT /1", nil, false},
		{"routes: ['PUT /1', 'POST /1']", "/1", map[string]string{"PUT": ".*", "POST": ".*"}, false},
		{"routes: ['PUT /1', 'GET /2']", "PUT /1", map[string]string{"PUT": one, "GET": two, "HEAD": two}, true},
		{"routes: ['PUT /1', '/2']", "PUT /1", map[string]string{"PUT": one, "": two}, true},
		{"routes: ['PUT /1', 'PUT /1/', 'PUT /2', 'POST /2']", "PUT /1", map[string]string{"PUT": one + "|" + two, "POST": two}, true},
		{`routes: ['PUT /1', '/2'], when: 'attr["path"] != "/"'`, "PUT /1", map[string]string{"PUT": one, "": two}, false},
	} {
		s, request := compile(t, doc("shop", "name: a, "+c.policy)), requestOf(c.request)
		var choice policy.Choice
		s.Choose(policy.Facts{}, "shop", request, &choice)
		got, paths := s.Describe(new(applied.Buffer), "shop", request, &choice).Policies[0], map[string]string{}
		for _, r := range got.Routes {
			paths[r.Method] = r.Path
		}
		if len(got.Routes) != len(c.want) || !maps.Equal(paths, c.want) || got.Exact != c.exact {
			t.Errorf("%s: got %v, exact %t; want %q, %t", c.policy, got.Routes, got.Exact, c.want, c.exact)
		}
	}
}

// Clients of v0.8.0 ignore the ranks of routes. They keep the policy only because its description is partial.
func TestRoutesAreDescribedWithTheirRanks(t *testing.T) {
	for _, c := range []struct {
		fields    string
		dependsOn []string
		exact     bool
	}{
		{"", []string{"method", "path"}, true},
		{`, when: 'attr["path"] != "/"'`, []string{"path"}, false},
	} {
		s := compile(t, doc("shop", "name: a, group: g, routes: ['/1/**', '/2']"+c.fields, "name: b, group: g, routes: ['/1/2/*']"))
		describe := func(path string) applied.Policy {
			var choice policy.Choice
			s.Choose(policy.Facts{}, "shop", requestOf("PUT "+path), &choice)
			return s.Describe(new(applied.Buffer), "shop", requestOf("PUT "+path), &choice).Policies[0]
		}
		a, b := describe("/2"), describe("/1/2/3")
		if len(a.Routes) != 2 || a.Routes[0].Rank >= b.Rank || b.Rank >= a.Routes[1].Rank {
			t.Errorf("%q: got the routes %v, want one on each side of the rank %d", c.fields, a.Routes, b.Rank)
		}
		if !a.Partial || a.Exact != c.exact || !slices.Equal(a.DependsOn, c.dependsOn) {
			t.Errorf("%q: got %+v, want it partial by %q, and exact %t", c.fields, a, c.dependsOn, c.exact)
		}
	}
}

func TestRoutesThatDifferInSpellingAreBilledAsWritten(t *testing.T) {
	wantChoices(t, []string{
		"name: a, group: api, routes: ['/items']" + metered,
		"name: b, group: api, routes: ['/items/']" + metered,
		"name: c, group: api, routes: ['/Items']" + metered,
		"name: d, group: api, routes: ['/users/*']" + metered,
		"name: e, group: api, routes: ['/users/*/']" + metered,
		"name: f, group: api, routes: ['/orders']" + metered,
		"name: g, group: api, routes: ['/orders/'], limits: unlimited",
		"name: h, group: api, routes: ['/files'], priority: 1" + metered,
		"name: i, group: api, routes: ['/files/']" + metered,
	}, map[string]string{
		"GET /items":    "a",
		"GET /items/":   "b",
		"GET /items;x/": "b",
		"GET /Items":    "c",
		"GET /ITEMS/":   "a",
		"GET /users/7":  "d",
		"GET /users/7/": "e",
		"GET /orders/":  "f exempt",
		"GET /files/":   "h",
	})
}
