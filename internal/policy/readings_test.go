package policy_test

import (
	"slices"
	"testing"

	"github.com/weir-io/weir/internal/policy"
)

func TestEachReadingIsCounted(t *testing.T) {
	wantChoices(t, []string{
		"name: all",
		"name: export, match: {path: /projects/*/export}",
		"name: login, match: {path: /login}",
		`name: condition, when: 'attr.path == "/a/b"'`,
	}, map[string]string{
		"GET /projects/acme%2Fshop/export":       "all export",
		"GET /projects%2F7/export":               "all export",
		"GET //x/projects%5Ca%2fb/export%0a":     "all export",
		"GET /projects;x/acme%2Fshop/export;y=1": "all export",
		"GET /projects/acme/shop/export":         "all",
		"GET //login":                            "all login",
		"GET //x/login":                          "all login",
		"GET /login%0A":                          "all login",
		"GET /a%5Cb":                             "all condition",
		"GET /a%255Cb":                           "all",
	})
}

func TestAnExemptionNeedsAllReadings(t *testing.T) {
	wantChoices(t, []string{"name: others, group: api", "name: free, group: api, match: {path: /static/**}, limits: unlimited"},
		map[string]string{
			"GET /static/a%2Fb%5Cc": "exempt",
			"GET //static/login":    "others",
			"GET /static%2Fa":       "others",
		})
}

func TestABlockNeedsOneReading(t *testing.T) {
	s := compile(t, doc("shop", "name: all"))
	facts := policy.Facts{Records: known(t,
		`{"domain":"shop","name":"closed","action":"block","attribute":"path","entries":[{"value":"/admin"}]}`,
		`{"domain":"shop","name":"open","action":"allow","attribute":"path","entries":[{"value":"/a/health"}]}`)}
	for line, want := range map[string]policy.Access{
		"GET //x/admin":   policy.Block,
		"GET /admin%0a":   policy.Block,
		"GET /a/health":   policy.Allow,
		"GET //a/health":  policy.NoAccess,
		"GET /a%2Fhealth": policy.NoAccess,
	} {
		var c policy.Choice
		s.Choose(facts, "shop", requestOf(line), &c)
		if c.Access != want || (want == policy.NoAccess) != (len(c.Winners) == 1) {
			t.Errorf("%s: access %v with the policies %q, want %v", line, c.Access, show(&c), want)
		}
	}
}

func TestEachBucketOfThePathIsChargedOnce(t *testing.T) {
	s := compile(t, doc("shop", "name: each, key: [path]"))
	for line, want := range map[string][]string{
		"GET /a%2Fb": {"/a/b"},
		"GET /a%5Cb": {`/a\b`, "/a/b"},
		"GET //a/b":  {"/a/b", "/b"},
	} {
		var c policy.Choice
		var reader policy.Reader
		s.Choose(policy.Facts{}, "shop", requestOf(line), &c)
		reader.Load(s, policy.Facts{}, "shop", requestOf(line))
		var got []string
		for _, w := range c.Winners {
			reader.SelectReading(w.Policy, w.Hash)
			got = append(got, string(reader.AppendPart(nil, &w.Policy.Spec().Key[0])))
		}
		if !slices.Equal(got, want) || !c.PathReadings {
			t.Errorf("%s: the keys are %q, want %q", line, got, want)
		}
	}
}

func TestOnlyOneReadingIsBilled(t *testing.T) {
	s := compile(t, doc("shop",
		"name: v1, group: api, match: {path: /v1/**}"+metered,
		"name: export, group: api, match: {path: /v1/*/export}"+metered,
		"name: search, group: api, match: {path: /search}"+metered))
	for _, c := range []struct {
		line, want string
		refused    bool
	}{
		{"GET /v1/a%2Fb/export", "export", false},
		{"GET /v1/CORP%5Cann", "v1", false},
		{"GET //v1/orders", "v1", false},
		{"GET //x/search", "search", false},
		{"GET //v1/search", "search", true},
	} {
		var got policy.Choice
		s.Choose(policy.Facts{}, "shop", requestOf(c.line), &got)
		if show(&got) != c.want || got.AmbiguousBill != c.refused {
			t.Errorf("%s: billed %q, refused %t; want %q, %t", c.line, show(&got), got.AmbiguousBill, c.want, c.refused)
		}
	}
}

func TestAMeteredShadowNeedsOneReading(t *testing.T) {
	wantChoices(t, []string{
		"name: trial, mode: shadow, routes: ['/s/*']" + metered,
		"name: each, mode: shadow, routes: ['/t/**'], key: [path]" + metered,
	}, map[string]string{"GET /s/a%2Fb": "trial:shadow", "GET /t/a%5Cb": "each:shadow"})
}
