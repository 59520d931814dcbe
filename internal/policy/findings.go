package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/finding"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/when"
)

// Findings returns what in the policies of a domain has no effect, or less than it seems to have. They are worked out at the
// first call, and there are at most a few dozen.
func (s *Snapshot) Findings(domain string) []finding.Finding {
	if d := s.domain(domain); d != nil {
		return d.findings()
	}
	return nil
}

// An inspection compares the entries of one document, within hiddenSteps.
type inspection struct {
	*domainPolicies
	steps int
	found []finding.Finding
	// members counts the policies of each group, also those that are off.
	members map[string]int
}

func (d *domainPolicies) inspect() []finding.Finding {
	in := &inspection{domainPolicies: d, steps: hiddenSteps, members: map[string]int{}}
	for i := range d.doc.Policies {
		in.members[d.doc.Policies[i].Group]++
	}
	live := d.live()
	in.overrides(live)
	in.priorities(live)
	in.found = append(in.found, d.paces(d)...)
	for _, p := range d.refusals {
		in.found = append(in.found, finding.Finding{Kind: finding.Refused, Problem: p})
	}
	in.globs(live)
	in.plainTexts(live)
	most := len(in.found) + maxHidden
	for _, w := range d.doc.Warnings {
		if len(in.found) < most && (strings.Contains(w.Path, ".routes[") || strings.Contains(w.Path, ".match.path")) {
			in.found = append(in.found, finding.Finding{Kind: finding.Warning, Problem: w})
		}
	}
	return append(in.found, d.hiddenFindings(d.doc.File)...)
}

// live returns the entries whose policies are not off.
func (x *index) live() []entry {
	if off := slices.IndexFunc(x.entries, func(e entry) bool { return e.rank.policy.Mode == document.Off }); off >= 0 {
		return x.entries[:off]
	}
	return x.entries
}

// alone reports whether an entry's policy is the only one of its group.
func (in *inspection) alone(e *entry) bool { return in.members[e.rank.policy.Group] == 1 }

// refusedIf returns the kind of a finding that is an error if it is certain, and otherwise a note.
func refusedIf(certain bool) finding.Kind {
	if certain {
		return finding.Refused
	}
	return finding.NoEffect
}

func (in *inspection) add(kind finding.Kind, e *entry, format string, args ...any) {
	in.found = append(in.found, in.findingAt(kind, e, format, args...))
}

func (d *domainPolicies) findingAt(kind finding.Kind, e *entry, format string, args ...any) finding.Finding {
	p := e.rank.policy
	return finding.Finding{Kind: kind, Problem: document.Problem{
		File: d.doc.File, Line: p.Line, Column: p.Column, Path: "policies[" + p.Name + "]", Message: fmt.Sprintf(format, args...),
	}}
}

// overrides finds the exemptions and narrower routes that do not replace the policy for which they seem to be written.
func (in *inspection) overrides(live []entry) {
	exempts := map[int32]bool{} // by place in the document
	for i := range live {
		e := &live[i]
		if e.rank.policy.Unlimited && in.limitAmong(live[i+1:e.groupEnd], e) != nil {
			exempts[e.doc] = true
		}
	}
	told, first := map[int32]bool{}, 0
	for i := range live {
		e := &live[i]
		if live[first].group != e.group {
			first = i
		}
		if in.steps < 0 || len(in.found) >= maxHidden {
			return
		}
		if e.shadow || told[e.doc] {
			continue
		}
		before := len(in.found)
		if !in.narrower(live[first:i], e) && e.rank.policy.Unlimited && !exempts[e.doc] {
			in.exemption(live, live[first:i], e)
		}
		told[e.doc] = len(in.found) > before
	}
}

// narrower reports whether one of the entries that rank above e takes its requests, and adds a finding unless there is a warning.
func (in *inspection) narrower(above []entry, e *entry) bool {
	for j := range above {
		by := &above[j]
		if in.steps--; in.steps < 0 {
			return false
		}
		if by.shadow || by.doc == e.doc {
			continue
		}
		if by.holdsAll(e) {
			return true
		}
		if by.rank.policy.Priority != e.rank.policy.Priority {
			continue
		}
		if methods, ok := in.widerRoute(by, e); ok {
			in.add(finding.Refused, e, "%s never applies%s: the wider policy %q on line %d ranks above it in group %q by its key or "+
				"method; give this one priority: %d", in.pathOf(e).Values[0], methods, by.rank.policy.Name, by.rank.policy.Line,
				by.rank.policy.Group, by.rank.policy.Priority+1)
			return true
		}
	}
	return false
}

// exemption adds the finding for an exemption that ranks above no limit of its group.
func (in *inspection) exemption(live, above []entry, e *entry) {
	if by := in.limitAmong(above, e); by != nil {
		// A written priority says which policy wins, and a condition may keep the two apart.
		kind := refusedIf(by.rank.policy.Priority == e.rank.policy.Priority && by.guard == nil && !by.shadow)
		in.add(kind, e, "this exemption exempts nothing: policy %q on line %d ranks above it in group %q; give this one priority: %d",
			by.rank.policy.Name, by.rank.policy.Line, by.rank.policy.Group, by.rank.policy.Priority+1)
	} else if other := in.limitAmong(live, e); other != nil {
		// Beside other policies of its group, it may be an unlimited plan below a cap.
		in.add(refusedIf(in.alone(e)), e, "this exemption exempts nothing, since it replaces only the limits of its own group: "+
			"for policy %q on line %d, give this one group: %s and priority: %d; if that limit is to apply, remove this one",
			other.rank.policy.Name, other.rank.policy.Line, other.rank.policy.Group, other.rank.policy.Priority+1)
	}
}

// limitAmong returns the first entry with limits that can match a request of e. It returns nil once the steps are used up.
func (in *inspection) limitAmong(entries []entry, e *entry) *entry {
	for i := range entries {
		other := &entries[i]
		if in.steps--; in.steps < 0 {
			return nil
		}
		if !other.rank.policy.Unlimited && overlap(e, other, &in.steps) {
			return other
		}
	}
	return nil
}

func conditionOn(e *entry, attribute int32) *condition {
	all := e.stated()
	if i := slices.IndexFunc(all, func(c condition) bool { return c.attribute == attribute }); i >= 0 {
		return &all[i]
	}
	return nil
}

// pathOf returns the paths that an entry selects, nil if it has no such condition.
func (d *domainPolicies) pathOf(e *entry) *pattern.Set {
	if c := conditionOn(e, d.path); c != nil && c.kind != pattern.Any && c.kind != pattern.Named {
		return &c.spec.Set
	}
	return nil
}

// ofEveryRequest are the attributes that a request with a path has too.
var ofEveryRequest = []string{httpattr.NameClientIP, httpattr.NameMethod, httpattr.NamePath, httpattr.NameHost}

// widerRoute reports whether by has more paths than e, and matches all HTTP requests of e. If that holds only for some
// methods, methods names them, as " to GET, HEAD".
func (d *domainPolicies) widerRoute(by, e *entry) (methods string, ok bool) {
	narrow, wide := d.pathOf(e), d.pathOf(by)
	if by.guard != nil || narrow == nil || (wide != nil && (!holdsPaths(wide, narrow) || holdsPaths(narrow, wide))) {
		return "", false
	}
	for _, c := range by.stated() {
		own := conditionOn(e, c.attribute)
		switch {
		case c.attribute == d.path && wide != nil, own != nil && c.spec.HoldsAll(&own.spec.Set):
		case own == nil && wide != nil && d.names[c.attribute] == httpattr.NameMethod:
			methods = " to " + strings.Join(c.spec.Values, ", ")
		default:
			return "", false
		}
	}
	for i := range by.keyer.parts {
		part := &by.keyer.parts[i]
		if !slices.Contains(ofEveryRequest, d.names[part.attribute]) && conditionOn(e, part.attribute) == nil && !e.keyer.has(part.attribute) {
			return "", false
		}
	}
	return methods, true
}

// holdsPaths is [pattern.Set.HoldsAll], but also knows that "/a/**" holds "/a/b/*".
func holdsPaths(wide, narrow *pattern.Set) bool {
	return wide.HoldsAll(narrow) || slices.ContainsFunc(wide.Values, func(glob string) bool {
		prefix, ok := strings.CutSuffix(glob, "**")
		return ok && !slices.ContainsFunc(narrow.Values, func(path string) bool { return !strings.HasPrefix(path, prefix) })
	})
}

// globs finds the valid paths and globs that other routers read as matching more paths.
func (in *inspection) globs(live []entry) {
	most, method := len(in.found)+maxHidden, in.find(httpattr.NameMethod)
	for i := range live {
		e := &live[i]
		paths := in.pathOf(e)
		if paths == nil || e.rank.widened { // a parameter is meant as one segment
			continue
		}
		ofEndpoint := hasOneMethod(conditionOn(e, method)) // as "GET /users/*", which is likely meant as it is
		for _, glob := range paths.Values {
			switch {
			case len(in.found) >= most:
				return
			case strings.Contains(glob, "/**/*"):
				in.add(finding.Glob, e, "%q needs a folder in place of **: to match without one too, write %q", glob, strings.Replace(glob, "/**/*", "/**", 1))
			case strings.HasPrefix(glob, "/*.") && strings.Count(glob, "/") == 1:
				in.add(finding.Glob, e, "%q matches only at the top level: to match in any folder, write %q", glob, "/*"+glob[1:])
			case strings.HasSuffix(glob, "/") && !strings.HasSuffix(glob, "**/") && !ofEndpoint:
				in.add(finding.Glob, e, "%q is not a prefix: to match the paths below it too, write %q", glob, glob+"**")
			case strings.HasSuffix(glob, "/*") && !ofEndpoint:
				in.add(finding.Glob, e, "%q matches one further segment, and is not a prefix: for any number of segments, write %q", glob, glob+"*")
			}
		}
	}
}

// hasOneMethod reports whether a condition on the method, which may be nil, names one method besides HEAD.
func hasOneMethod(c *condition) bool {
	if c == nil {
		return false
	}
	methods := c.spec.Written().Values
	return len(methods) == 1 || (len(methods) == 2 && slices.Contains(methods, "HEAD"))
}

// plainTexts finds the hosts and paths that look like patterns, but are compared as plain text.
func (in *inspection) plainTexts(live []entry) {
	most, host, seen := len(in.found)+maxHidden, in.find(httpattr.NameHost), map[int32]bool{}
	for i := 0; i < len(live) && len(in.found) < most; i++ {
		e := &live[i]
		if seen[e.doc] { // each route of a policy has an entry
			continue
		}
		seen[e.doc] = true
		if c := conditionOn(e, host); c != nil && c.kind != pattern.Named {
			if at := slices.IndexFunc(c.spec.Values, func(name string) bool { return strings.HasPrefix(name, ".") }); at >= 0 {
				name := c.spec.Values[at]
				in.add(finding.Refused, e, "%q matches no host: for a domain and its subdomains, write [%q, %q]", name, name[1:], "*"+name)
			}
		}
		if e.rank.policy.When == nil {
			continue
		}
		all := e.rank.policy.When.Comparisons()
		if at := slices.IndexFunc(all, comparesWithGlob); at >= 0 {
			in.add(finding.Refused, e, "when compares the star in %q as plain text: put the glob into match, or use startsWith or endsWith without a star",
				all[at].Text)
		}
	}
}

func comparesWithGlob(x when.Comparison) bool {
	isURLPart := x.Attribute == httpattr.NamePath || x.Attribute == httpattr.NameHost
	looksLikeGlob := strings.Contains(x.Text, "*") && (strings.HasPrefix(x.Text, "*.") || strings.HasPrefix(x.Text, "/"))
	return isURLPart && looksLikeGlob && (x.Relation == when.Equality || x.AnyBefore != x.AnyBehind)
}
