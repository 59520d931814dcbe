package login

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/weir-io/weir/bounds"
	"github.com/weir-io/weir/internal/security/auth"
)

// maxSubject is the longest subject, in bytes, that leaves a caller's name short enough for the history.
const maxSubject = 250

// callerOf returns whom a verified token stands for. The claim holds names of roles, and entries domain:NAME.
func callerOf(token *oidc.IDToken, claim string) (auth.Caller, error) {
	unprintable := func(r rune) bool { return !strconv.IsPrint(r) }
	if s := token.Subject; s == "" || len(s) > maxSubject || strings.ContainsFunc(s, unprintable) {
		return auth.Caller{}, fmt.Errorf("the token's sub is not 1 to %d bytes of printable text", maxSubject)
	}
	var claims map[string]any
	if token.Claims(&claims) != nil {
		return auth.Caller{}, errors.New("the token's claims cannot be read")
	}
	c := auth.Caller{Name: auth.TokenPrefix + token.Subject}
	c.Credential = c.Name
	for _, entry := range entriesOf(claimAt(claims, claim)) {
		kind, domain, _ := strings.Cut(entry, ":")
		if role, err := auth.ParseRoles(entry); err == nil {
			c.Roles |= role
		} else if kind != entry && strings.EqualFold(kind, "domain") {
			// An entry that was passed over could leave the caller with all domains.
			if domain != auth.AllDomains && !bounds.IsName(domain) {
				return auth.Caller{}, fmt.Errorf("claim %s has an entry domain:NAME whose name is neither * nor %s", claim, bounds.NameRule)
			}
			c.Scope = append(c.Scope, strings.Clone(domain))
		}
	}
	slices.Sort(c.Scope)
	if c.Scope = slices.Compact(c.Scope); len(c.Scope) > auth.MaxDomains {
		return auth.Caller{}, fmt.Errorf("claim %s names more than %d domains", claim, auth.MaxDomains)
	}
	if len(c.Scope) == 0 {
		c.Scope = auth.Scope{auth.AllDomains}
	}
	return c, nil
}

// claimAt returns the claim of a name, else the one that its dots lead to, else nil.
func claimAt(claims map[string]any, name string) any {
	if v, there := claims[name]; there {
		return v
	}
	first, rest, dotted := strings.Cut(name, ".")
	if inner, ok := claims[first].(map[string]any); ok && dotted {
		return claimAt(inner, rest)
	}
	return nil
}

// entriesOf returns the texts in a list, or the words of a text.
func entriesOf(claim any) (entries []string) {
	switch v := claim.(type) {
	case string:
		return strings.Fields(v)
	case []any:
		for _, item := range v {
			if text, ok := item.(string); ok {
				entries = append(entries, text)
			}
		}
	}
	return entries
}
