package login

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/yamlfile"
	"github.com/weir-io/weir/internal/security/auth"
)

// The bounds of a table of grants.
const (
	maxGrantsText  = 256 << 10 // bytes
	maxGrantsDepth = 8
)

const grantExample = `{match: {groups: weir-admins}, roles: [admin], domains: ["*"]}`

// Grants is the table that maps the claims of tokens to roles and domains.
type Grants []grant

// A grant applies to a token that has, in every claim of match, one of the listed values.
type grant struct {
	auth.Grant
	match map[string][]string
}

// ParseGrants reads a table in YAML. The empty text is no table.
func ParseGrants(text string) (Grants, error) {
	if text == "" {
		return nil, nil
	}
	if len(text) > maxGrantsText {
		return nil, fmt.Errorf("the table has more than %d KiB: match groups instead of single users", maxGrantsText>>10)
	}
	file, bad := yamlfile.Parse([]byte(text), yamlfile.Options{Depth: maxGrantsDepth})
	if bad != nil {
		return nil, fmt.Errorf("line %d: %s", bad.Line, bad.Message)
	}
	var rows []any
	if len(file) == 1 {
		rows, _ = yamlfile.Strings(file[0]).([]any)
	}
	if len(rows) == 0 {
		return nil, errors.New("it is not a list with at least one row: write [" + grantExample + "]")
	}
	table := make(Grants, len(rows))
	for i, row := range rows {
		if err := table[i].parse(row); err != nil {
			return nil, fmt.Errorf("row %d: %w", i+1, err)
		}
	}
	return table, nil
}

func (g *grant) parse(row any) (err error) {
	fields, _ := row.(map[string]any)
	for name := range fields {
		if name != "match" && name != "roles" && name != "domains" {
			return fmt.Errorf("unknown field %.64q: write a row as %s", name, grantExample)
		}
	}
	match, _ := fields["match"].(map[string]any)
	roles, domains := stringsOf(fields["roles"]), stringsOf(fields["domains"])
	if len(match) == 0 || roles == nil || domains == nil {
		return errors.New("it needs match, roles and domains, as in " + grantExample)
	}
	g.match = map[string][]string{}
	for claim, value := range match {
		values := stringsOf(value)
		if values == nil || slices.ContainsFunc(values, func(v string) bool { return strings.Contains(v, "*") }) {
			return fmt.Errorf("match: claim %.64q needs a value or a list of values, without wildcards", claim)
		}
		g.match[claim] = values
	}
	for _, domain := range domains {
		if domain != auth.AllDomains && !bounds.IsName(domain) {
			return fmt.Errorf("domains: %.64q is neither * nor %s", domain, bounds.NameRule)
		}
	}
	g.Scope = slices.Compact(slices.Sorted(slices.Values(domains)))
	g.Roles, err = auth.ParseRoles(roles...)
	return err
}

// stringsOf returns a string or a list of strings as a list. It returns nil for anything else, and if one is empty.
func stringsOf(value any) (all []string) {
	list, ok := value.([]any)
	if !ok {
		list = []any{value}
	}
	for _, item := range list {
		text, _ := item.(string)
		if text == "" {
			return nil
		}
		all = append(all, text)
	}
	return all
}

func (g *grant) matches(token claims) bool {
	for claim, wanted := range g.match {
		found := slices.ContainsFunc(token.entries(claim), func(entry string) bool { return slices.Contains(wanted, entry) })
		if !found || token.unverified(claim) {
			return false
		}
	}
	return true
}

// apply gives a caller the rights of all rows that its token matches.
func (t Grants) apply(token claims, c *auth.Caller) {
	for i := range t {
		if g := &t[i]; g.matches(token) {
			c.Roles |= g.Roles
			c.Grants = append(c.Grants, &g.Grant)
		}
	}
	if c.Roles != 0 {
		return
	}
	var causes []string
	for _, claim := range t.claims() {
		causes = append(causes, token.describe(claim))
	}
	c.NoRole = "no row of oidc_grants matches the token (" + strings.Join(causes, "; ") + ")"
}

// claims returns the names of the claims that the table reads, sorted.
func (t Grants) claims() (names []string) {
	for _, g := range t {
		names = slices.AppendSeq(names, maps.Keys(g.match))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
