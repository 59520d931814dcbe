package login

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/security/jwks"
)

// claims are the payload of a verified token. Numbers are of type json.Number.
type claims map[string]any

func (c claims) at(name string) any { return jwks.Claim(c, name) }

// entries returns the values of a claim. A string is one value, except in scope and scp, which OAuth separates
// with spaces. The values of an object are its keys that hold objects, which is how Zitadel lists roles.
func (c claims) entries(name string) (entries []string) {
	switch v := c.at(name).(type) {
	case nil:
	case []any:
		for _, item := range v {
			entries = append(entries, fmt.Sprint(item))
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if inner, _ := v[key].(map[string]any); len(inner) > 0 {
				entries = append(entries, key)
			}
		}
	default:
		if name == "scope" || name == "scp" {
			return strings.Fields(fmt.Sprint(v))
		}
		return []string{fmt.Sprint(v)}
	}
	return entries
}

// unverified reports whether a claim is a mail address that the provider has not verified. Users can often type
// any address into their profile.
func (c claims) unverified(name string) bool {
	return name == "email" && fmt.Sprint(c["email_verified"]) != "true"
}

// describe says what a token has in a claim, for a refusal.
func (c claims) describe(name string) string {
	switch {
	case c.at("_claim_names."+name) != nil:
		return fmt.Sprintf("the provider left out claim %s because it has too many values", name)
	case c.at(name) == nil:
		return fmt.Sprintf("claim %s is missing", name)
	case c.unverified(name):
		return "claim email does not count because email_verified is not true"
	}
	const shown = 8
	entries := c.entries(name)
	if len(entries) > shown {
		return fmt.Sprintf("claim %s has %.100q and %d more", name, entries[:shown], len(entries)-shown)
	}
	return fmt.Sprintf("claim %s has %.100q", name, entries)
}
