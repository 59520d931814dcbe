package policy_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

func TestFindings(t *testing.T) {
	const limit, exempt = "key: [client_ip], limits: [{rate: 2/h}]", "key: [], limits: unlimited"
	for _, tt := range []struct{ a, b, want string }{
		{limit, "routes: [/health], " + exempt, `for policy "a" on line 3, give this one group: a and priority: 1`},
		{limit, "match: {plan: gold}, " + exempt, "if that limit is to apply, remove this one"},
		{"mode: shadow, " + limit, "routes: [/health], " + exempt, "exempts nothing"},
		{"routes: [/api/**], " + limit, "group: a, routes: [/api/health], " + exempt, `/api/health never applies: the wider policy "a"`},
		{"match: {path: /api/**}, " + limit, "group: a, match: {path: /api/v1/**}, " + exempt, "/api/v1/** never applies: the wider"},
		{"routes: [GET /api/**], " + limit, "group: a, routes: [/api/search], " + limit, "/api/search never applies to GET, HEAD"},
		{"routes: [/api/**], key: [user], limits: [{rate: 2/h}]", "group: a, routes: [/api/health], " + exempt, "ranks above it in group"},
		{"priority: 4, " + limit, "group: a, routes: [/health], " + exempt, "give this one priority: 5"},
		{limit, "group: a, routes: [/a], " + limit + ", priority: -1", "comes first in group"},
		{limit, `routes: ["/users/[id]"], ` + limit, "looks like a route template"},
		{limit, "routes: [/api/*], " + limit, `write "/api/**"`},
		{limit, "routes: [/**/*.php], " + limit, `write "/**.php"`},
		{limit, "routes: [/*.php], " + limit, `in any folder, write "/**.php"`},
		{limit, "routes: [/api/], " + limit, `write "/api/**"`},
		{limit, "match: {path: /}, " + limit, `write "/**"`},
		{limit, "match: {method: [POST, PUT], path: /api/*}, " + limit, `write "/api/**"`},
		{limit, "routes: [/a, /b], match: {host: .example.org}, " + limit, `write ["example.org", "*.example.org"]`},
		{limit, `routes: [/a, /b], when: 'attr["host"] != "*.example.org"', ` + limit, "the star in"},
		{limit, `when: 'attr["path"].startsWith("/api/*")', ` + limit, "the star in"},

		{limit, "group: a, routes: [/health], " + exempt, ""},
		{"routes: [/api/**], " + limit, "group: a, priority: 1, routes: [/api/health], " + exempt, ""},
		{"routes: [/api/**], " + limit, "routes: [/health], " + exempt, ""},
		{"routes: [/api/**], " + limit, "group: a, routes: [/api/search], " + limit, ""},
		{"routes: [GET /api/**], " + limit, "group: a, routes: [POST /api/search], " + limit, ""},
		{"routes: [/api/**], match: {plan: pro}, " + limit, "group: a, routes: [/api/search], " + limit, ""},
		{"routes: [/api/**], key: [user], limits: [{rate: 2/h}]", "group: a, routes: [/api/search], key: [], limits: [{rate: 1/h}]", ""},
		{limit, "mode: off, routes: [/health], " + exempt, ""},
		{limit, `routes: ["/users/{id}"], ` + limit, ""},
		{limit, "routes: [GET /users/*], " + limit, ""},
		{limit, "routes: [POST /login/, GET /, /**.php, /img/*.png], " + limit, ""},
		{limit, `match: {host: "*.example.org"}, when: 'attr["path"] != "*" && attr["accept"] == "*/*"', ` + limit, ""},
		{limit, `when: 'attr["path"].matches("^/api/.*") && attr["host"].endsWith(".example.org")', ` + limit, ""},
	} {
		text := "domain: d\npolicies:\n- {name: a, " + tt.a + "}\n- {name: b, " + tt.b + "}\n"
		doc, err := document.Parse("a.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		s, _, err := policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{})
		if err != nil {
			t.Fatal(err)
		}
		got := s.Findings("d")
		if len(got) != min(len(tt.want), 1) || (tt.want != "" && !strings.Contains(got[0].String(), tt.want)) {
			t.Errorf("%sgot %v, want %q", text, got, tt.want)
		}
	}
}
