package document_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestWarningsOfValuesThatCannotFit(t *testing.T) {
	key := func(n int) string {
		names := []string{"geo.asn", "domain"} // derived: no request sends them
		for i := range n {
			names = append(names, fmt.Sprint("a", i))
		}
		return "key: [" + strings.Join(names, ", ") + "]"
	}
	onlyWarned := []string{
		`match: {host: "*.Shop.example:443"}`, `match: {path: "v1/**"}`, `when: 'attr["path"].startsWith("api/")'`,
		`when: 'false'`, `when: '1 > 2'`, `when: 'attr.a == "b" && !(true || attr.c == "d")'`,
	}
	for _, tt := range []struct{ fields, want string }{
		{`match: {geo.country: UK}`, `write "GB"`},
		{`match: {geo.country: [FR, AUT]}`, `write "AT"`},
		{`match: {geo.country: se}`, `write "SE"`},
		{`match: {geo.country: Spain}`, `two capital letters`},
		{`match: {geo.country: [GB, XK, "D*"]}`, ""},
		{`match: {geo.continent: South America}`, `write "SA"`},
		{`match: {geo.continent: eu}`, `write "EU"`},
		{`match: {geo.continent: AM}`, `AF, AN, AS`},
		{`match: {geo.continent: OC, geo.asn: "64496"}`, ""},
		{`match: {geo.asn: as64496}`, `write "64496"`},
		{`match: {geo.asn: Hoster}`, `a number`},
		{`match: {host: Shop.example}`, ""},
		{`match: {host: "*.Shop.example:443"}`, `write "*.shop.example"`},
		{`match: {host: "https://shop.example/"}`, `write "shop.example"`},
		{`match: {host: ["*.shop.example", "::1", 10.0.0.0/8, "2001:db8:*"]}`, ""},
		{`match: {method: post}`, ""},
		{`match: {method: /shop.v1.Orders/List}`, ""},
		{`match: {path: "/find?q=1"}`, `write "/find"`},
		{`match: {path: "/a%20b/**"}`, `write "/a b/**"`},
		{`match: {path: "v1/**"}`, `write "/v1/**"`},
		{`match: {path: "/100%"}`, ""},
		{`when: '!(attr["client_ip"] in ["192.0.2.1", "172.16.0.0/12"])'`, `inList`},
		{`when: '"fd00::/8" != attr.peer'`, `inList`},
		{`when: 'attr.client_ip.startsWith("10.0.0.0/8")'`, `inList`},
		{`when: 'attr.masked_remote_address == "10.0.0.0/8"'`, ""},
		{`when: 'attr.client_ip == "2001:DB8::1"'`, `write "2001:db8::1"`},
		{`when: 'attr["bytes"] >= "512"'`, `int(attr["bytes"])`},
		{`when: '"0.5" < attr.score'`, `double(attr["score"])`},
		{`when: 'int(attr["bytes"]) >= 512 && attr.day > "2030-01-01" && attr.n == "1"'`, ""},
		{`when: 'attr["geo.country"] != "UK"'`, `write "GB"`},
		{`when: 'attr["geo.country"] != "" && attr.path.endsWith(".zip")'`, ""},
		{`match: {method: "GET,POST"}`, `["GET", "POST"]`},
		{`match: {method: "^(get|post)$"}`, `["GET", "POST"]`},
		{`match: {geo.country: "de, UK"}`, `["DE", "GB"]`},
		{`match: {host: "a.example|*.b.example"}`, `["a.example", "*.b.example"]`},
		{`match: {method: "p*"}`, ""},
		{`match: {method: ["P*", "get*", "list*", "/shop.v1.Orders/*", "a,b", PURGE]}`, ""},
		{`match: {geo.country: "d*"}`, `write "D*"`},
		{`match: {geo.continent: "a*"}`, `write "A*"`},
		{`match: {host: "*.Bücher.example"}`, `write "*.xn--bcher-kva.example"`},
		{`match: {host: "shop.example/api"}`, `write "shop.example"`},
		{`match: {host: [xn--bcher-kva.example, my_service, "fe80:*"]}`, ""},
		{`match: {domain: other}`, `never applies`},
		{`match: {domain: [other, "sh*"]}`, ""},
		{`match: {domain: {list: domains}}`, ""},
		{`match: {path: "^/api/.*"}`, `write "/api/**"`},
		{`match: {path: "/api/.*"}`, `write "/api/**"`},
		{`match: {path: "^/api/"}`, `write "/api/**"`},
		{`match: {path: '^/users/[0-9]+/a\.png$'}`, `write "/users/*/a.png"`},
		{`match: {path: "/(a|b)/c"}`, `.matches("/(a|b)/c")`},
		{`match: {path: "/users/{id}"}`, ""},
		{`match: {path: "/users/:id/files/{rest...}"}`, `write "/users/*/files/**"`},
		{`match: {path: "/users/<int:id>"}`, `write "/users/*"`},
		{`match: {path: "**?debug**"}`, `no query`},
		{`match: {path: ["/.*", "/**/.*", "/index.*", "/.git/**", "/v1/a:get", "/$metadata", "/Go_(game)", "/c++"]}`, ""},
		{`when: 'attr["host"].endsWith(".Example.com")'`, `write ".example.com"`},
		{`when: 'attr["path"].startsWith("api/")'`, `write "/api/"`},
		{`when: 'attr["path"].contains("?debug")'`, `no query`},
		{`when: 'attr["geo.country"].startsWith("d")'`, `write "D"`},
		{`when: 'attr.path.contains("api/") || attr.path.startsWith("/.") || attr.path.contains("%2e")'`, ""},
		{`when: 'attr.host.startsWith("www.") || attr.host.contains("") || attr.client_ip.startsWith("10.")'`, ""},
		{`when: 'false'`, `never applies`},
		{`when: '1 > 2'`, `never applies`},
		{`when: 'attr.a == "b" && !(true || attr.c == "d")'`, `never applies`},
		{`when: 'false || attr.a == "b"'`, ""},
		{`when: 'inList("a", "b")'`, ""},
		{`when: '"a" in attr'`, ""},
		{`when: '1 + 1 == 2'`, ""},
		{key(32), ""},
		{key(33), "33 attributes"},
		{key(32) + ", match: {a0: x}", ""},
		{key(32) + ", match: {b: x}", "33 attributes"},
	} {
		text := doc("shop", "name: a, "+tt.fields)
		_, err := document.ParseChange("test.yaml", []byte(text))
		got := parse(t, text).Warnings.Error()
		if refused := tt.want != "" && !slices.Contains(onlyWarned, tt.fields); !errtest.ContainsIf(refused, err, tt.want) {
			t.Errorf("%s: ParseChange says %v, want refused = %t", tt.fields, err, refused)
		}
		if tt.want == "" && got != "" || !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.fields, got, tt.want)
		}
	}
}

func TestGlobalPoliciesMayNameAnyDomain(t *testing.T) {
	if got := parse(t, doc("*", "name: a, match: {domain: other}")).Warnings; len(got) > 0 {
		t.Errorf("got %v, want no warning", got)
	}
}
