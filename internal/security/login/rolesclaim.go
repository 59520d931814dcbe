package login

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/security/auth"
)

// likeDomain matches an entry that may be meant to limit a token to a domain.
var likeDomain = regexp.MustCompile(`(?i)[^\s\[]*domains?\s*[:=/][^\s\]]*`)

// standardScopes are the scopes of OpenID Connect. They may stand beside roles in a string.
var standardScopes = []string{"openid", "profile", "email", "address", "phone", "offline_access"}

// applyRolesClaim gives a caller its rights if there is no table of grants. The claim holds names of roles, and
// entries domain:NAME. Without such an entry the caller has all domains.
func applyRolesClaim(token claims, claim string, c *auth.Caller) error {
	entries := token.entries(claim)
	text, _ := token.at(claim).(string)
	split := len(entries) == 1 && text != ""
	if split {
		entries = strings.Fields(text)
	}
	unknown := false
	for _, entry := range entries {
		kind, domain, found := strings.Cut(entry, ":")
		switch role, err := auth.ParseRoles(entry); {
		case err == nil:
			c.Roles |= role
		case !found || !strings.EqualFold(kind, "domain"):
			unknown = unknown || !slices.Contains(standardScopes, entry)
		case domain != auth.AllDomains && !bounds.IsName(domain):
			return fmt.Errorf("claim %s has an entry domain:NAME whose name is neither * nor %s", claim, bounds.NameRule)
		default:
			c.Scope = append(c.Scope, strings.Clone(domain))
		}
	}
	slices.Sort(c.Scope)
	if c.Scope = slices.Compact(c.Scope); len(c.Scope) > auth.MaxDomains {
		return fmt.Errorf("claim %s names more than %d domains", claim, auth.MaxDomains)
	}
	if len(c.Scope) == 0 {
		if entry := likeDomain.FindString(fmt.Sprint(token.at(claim))); entry != "" {
			return fmt.Errorf("claim %s has %.100q, which is not domain:NAME: correct it, or map it in oidc_grants", claim, entry)
		}
		if split && unknown {
			c.Roles = 0 // the string is the name of one group, such as "Billing Admin"
		}
		c.Scope = auth.Scope{auth.AllDomains}
	}
	if c.Roles == 0 {
		c.NoRole = "the token names no role (" + token.describe(claim) + ")"
	}
	return nil
}
