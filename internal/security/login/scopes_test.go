package login

import (
	"strings"
	"testing"
)

func TestScopes(t *testing.T) {
	for _, tt := range []struct{ grants, setting, want string }{
		{`[{match: {groups: a}, roles: [admin], domains: ["*"]}]`, "", "openid profile groups"},
		{`[{match: {hd: example.com}, roles: [admin], domains: ["*"]}]`, "", "openid profile email"},
		{`[{match: {groups: a}, roles: [admin], domains: ["*"]}]`, "profile", "openid profile"},
		{"", "email, openid urn:example:roles", "openid email urn:example:roles"},
	} {
		grants, err := ParseGrants(tt.grants)
		if err != nil {
			t.Fatal(err)
		}
		cfg := OIDC{Grants: grants, Scopes: tt.setting}
		if got := strings.Join(cfg.scopes([]string{"openid", "profile", "email", "groups"}), " "); got != tt.want {
			t.Errorf("%s with %q: got %q, want %q", tt.grants, tt.setting, got, tt.want)
		}
	}
}
