package login

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/test/bubble"
	_ "github.com/weir-io/weir/internal/test/testenv" // isolates the tests from the user's environment
)

func (i *issuer) grant(table string) {
	grants, err := ParseGrants(table)
	if err != nil {
		i.t.Fatal(err)
	}
	i.Authenticator = New(Config{OIDC: OIDC{Issuer: i.url, Audience: "weir", ClientID: "pages", Grants: grants}, Clock: &i.clock})
}

func TestGrantsMatchClaimsAsProvidersWriteThem(t *testing.T) {
	bubble.Run(t, testGrantsMatchClaimsAsProvidersWriteThem)
}

func testGrantsMatchClaimsAsProvidersWriteThem(t *testing.T) {
	i := newIssuer(t, "")
	const granted = "[operator] [shop]"
	for _, tt := range []struct{ match, token, want string }{
		{`groups: /teams/shop`, `"groups": ["/teams/shop", "admin"], "roles": ["admin", "domain:*"]`, granted},
		{`resource_access.weir.example.roles: ops`, `"resource_access": {"weir.example": {"roles": ["ops"]}}`, granted},
		{`groups: 0e123456-1111-2222-3333-444444444444`, `"groups": ["0e123456-1111-2222-3333-444444444444"]`, granted},
		{`groups: [a, Shop Team]`, `"groups": "Shop Team"`, granted},
		{`groups: acme:shop`, `"groups": ["acme:shop"]`, granted},
		{`sub: 107691503500061507151`, `"sub": "107691503500061507151"`, granted},
		{`id: 0012`, `"id": "0012"`, granted},
		{`id: 9007199254740993`, `"id": 9007199254740993`, granted},
		{`email: a@example.com, hd: example.com`, `"email": "a@example.com", "email_verified": true, "hd": "example.com"`, granted},
		{`urn:zitadel:iam:org:project:roles: ops`, `"urn:zitadel:iam:org:project:roles": {"ops": {"1": "a.example"}}`, granted},
		{`sub: system:serviceaccount:shop:web`, `"sub": "system:serviceaccount:shop:web"`, granted},
		{`kubernetes.io.namespace: shop`, `"kubernetes.io": {"namespace": "shop"}`, granted},
		{`scp: limits`, `"scp": "openid limits"`, granted},

		{`groups: Admin`, `"groups": "Billing Admin"`, `claim groups has ["Billing Admin"]`},
		{`groups: shop`, `"groups": ["Shop", "/shop"]`, `claim groups has ["Shop" "/shop"]`},
		{`groups: shop`, `"roles": ["admin"]`, "claim groups is missing"},
		{`groups: shop, hd: example.com`, `"groups": ["shop"]`, "claim hd is missing"},
		{`groups: shop`, `"_claim_names": {"groups": "src1"}, "_claim_sources": {"src1": {}}`, "too many values"},
		{`email: a@example.com`, `"email": "a@example.com"`, "email_verified is not true"},
		{`sub: ann`, `"aud": "account"`, `aud is ["account"]`},
		{`sub: ann`, `"iss": "other"`, `iss is "other"`},
		{`sub: ann`, `"nbf": 4000000000`, "not valid yet"},
	} {
		i.grant("- {match: {" + tt.match + "}, roles: [operator], domains: [shop]}")
		var has claims
		decoder := json.NewDecoder(strings.NewReader("{" + tt.token + "}"))
		decoder.UseNumber()
		if err := decoder.Decode(&has); err != nil {
			t.Fatal(err)
		}
		c, bad := i.Authenticate(t.Context(), auth.Credentials{Bearer: i.token(has)})
		got := fmt.Sprint(c.Roles.Names(), c.ScopeOf(c.Roles), c.NoRole, bad)
		if !strings.Contains(got, tt.want) || (c.Roles != 0) != (tt.want == granted) {
			t.Errorf("{%s} for {%s}: %s, want %s", tt.match, tt.token, got, tt.want)
		}
	}
}

func TestBadGrantsAreRefused(t *testing.T) {
	for table, want := range map[string]string{
		`[]`:                                  "at least one row",
		`null`:                                "at least one row",
		`grants.yaml`:                         "at least one row",
		`[{match: {sub: a}, roles: [admin]}]`: "row 1: it needs match, roles and domains",
		`[{match: {}, roles: [admin], domains: [a]}]`:               "it needs match",
		`[{match: {sub: a}, roles: [admin], domain: [a]}]`:          `unknown field "domain"`,
		`[{match: {sub: ""}, roles: [admin], domains: [a]}]`:        "needs a value",
		`[{match: {sub: "a*"}, roles: [admin], domains: [a]}]`:      "without wildcards",
		`[{match: {sub: a, sub: b}, roles: [admin], domains: [a]}]`: "already defined",
		`[{match: {sub: a}, roles: [owner], domains: [a]}]`:         "is not a role",
		`[{match: {sub: a}, roles: [admin], domains: "a, b"}]`:      "is neither * nor",
	} {
		if _, err := ParseGrants(table); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", table, err, want)
		}
	}
}

func TestOnlyASessionOutlivesItsToken(t *testing.T) {
	bubble.Run(t, testOnlyASessionOutlivesItsToken)
}

func testOnlyASessionOutlivesItsToken(t *testing.T) {
	i := newIssuer(t, "")
	i.grant("[{match: {sub: ann}, roles: reader, domains: shop}]")
	token := i.token(claims{"aud": []string{"pages", "weir"}})
	session := func() string {
		return outcome(i.Authenticate(t.Context(), auth.Credentials{Bearer: token, Session: true}))
	}
	i.want("an ID token of the dashboard at the API", i.token(claims{"aud": "pages"}), "unknown")
	i.clock.pass(2 * time.Hour)
	if got := session(); got != ann {
		t.Errorf("a session an hour after its token's end: %s", got)
	}
	i.want("the same token at the API", token, "expired")
	i.clock.pass(SessionLife)
	if got := session(); got != "expired" {
		t.Errorf("a session after its life: %s", got)
	}
}
