//go:build slow

package compat

import (
	"go/types"
	"regexp"
	"strings"
	"testing"
)

// packagePrefix matches the package before the name of a type.
var packagePrefix = regexp.MustCompile(`[\w/]+\.`)

// brokenBehindAliases returns an entry for each field or method that a released type has lost or changed since it became
// an alias. apidiff compares only the name of such a type.
func brokenBehindAliases(released, later []*types.Package) (entries []string) {
	scopes := map[string]*types.Scope{}
	for _, p := range later {
		scopes[p.Path()] = p.Scope()
	}
	for _, p := range released {
		for _, name := range p.Scope().Names() {
			was, isType := p.Scope().Lookup(name).(*types.TypeName)
			if !isType || !was.Exported() || scopes[p.Path()] == nil {
				continue
			}
			is, isType := scopes[p.Path()].Lookup(name).(*types.TypeName)
			if !isType || !is.IsAlias() || was.IsAlias() {
				continue
			}
			for _, member := range membersOf(was.Type()) {
				if want := memberType(was, member); memberType(is, member) != want {
					entries = append(entries, qualified(was)+"."+member+": is no longer "+want)
				}
			}
		}
	}
	return entries
}

// memberType returns the type of a field or method without the names of packages, or "" if there is none.
func memberType(of *types.TypeName, name string) string {
	member, _, _ := types.LookupFieldOrMethod(of.Type(), true, nil, name)
	if member == nil {
		return ""
	}
	return packagePrefix.ReplaceAllString(exposedBy().text(member.Type()), "")
}

func TestTypesBehindAliases(t *testing.T) {
	const rule = `type Rule struct{ Count int }; func (r *Rule) With(n int) *Rule { return r }`
	compile := func(s sources) []*types.Package {
		p, err := s.Import(module + "/bucket")
		must(t, err)
		return []*types.Package{p}
	}
	for _, tt := range []struct{ old, edit, broken string }{
		{"n int", "count int", ""},
		{"Count int", "Count int; Burst int", ""},
		{"Count int", "count int", "bucket.Rule.Count"},
		{"Count int", "Count int64", "bucket.Rule.Count"},
		{"n int", "n ...int", "bucket.Rule.With"},
	} {
		got := strings.Join(brokenBehindAliases(compile(sources{"bucket": rule}), compile(sources{
			"bucket": `import "` + module + `/internal/rules"; type Rule = rules.Rule`, "rules": strings.Replace(rule, tt.old, tt.edit, 1),
		})), "\n")
		if (got == "") != (tt.broken == "") || !strings.Contains(got, tt.broken) {
			t.Errorf("%q in place of %q breaks %q, want %q", tt.edit, tt.old, got, tt.broken)
		}
	}
}
