package policy

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/policy/applied"
)

// Bounds in bytes of the expression for all paths of a policy's routes, and of those in a description's Routes together.
const (
	maxRoutesRegexp = 4096
	maxRoutesListed = 4 * maxRoutesRegexp
)

// describeRoutes adds a policy's routes to its description. entries are those of its group, from its best-ranked route on.
//
// A client keeps one description of each policy, so Match covers all routes, and Rank is that of the best. If that is not
// exact, Routes lists them. The description is then also partial, for the clients of v0.8.0, which ignore Routes.
func describeRoutes(p *applied.Scope, entries []entry) {
	routes, described := listRoutes(entries, p.Rank)
	var paths []string
	byMethod, size := map[string][]string{}, 0
	for _, r := range routes {
		paths, byMethod[r.method] = append(paths, r.paths...), append(byMethod[r.method], r.paths...)
		size += len(anyOf(r.paths))
	}
	all, coversMore := anyOf(paths), false
	if everyMethod, ok := byMethod[""]; ok {
		coversMore = anyOf(everyMethod) != all
	} else {
		p.Match[httpattr.NameMethod] = anyOf(slices.Collect(maps.Keys(byMethod)))
		for _, own := range byMethod {
			coversMore = coversMore || anyOf(own) != all
		}
	}
	described = described && len(all) <= maxRoutesRegexp && utf8.ValidString(all)
	if described {
		p.Match[httpattr.NamePath] = all
	} else {
		p.Partial, p.DependsOn = true, append(p.DependsOn, httpattr.NamePath)
	}
	if billsBySpelling(entries) {
		p.Partial, p.DependsOn = true, append(p.DependsOn, httpattr.NameMethod, httpattr.NamePath)
	}
	if !coversMore && routes[len(routes)-1].rank == p.Rank {
		return
	}
	if described && size <= maxRoutesListed {
		for _, r := range routes {
			p.Routes = append(p.Routes, applied.Route{Method: r.method, Path: anyOf(r.paths), Rank: r.rank})
		}
		p.Exact = !p.Partial
		if p.Partial && !coversMore { // a client would otherwise have to learn a caller's plan for each path
			return
		}
	}
	p.Partial, p.DependsOn = true, append(p.DependsOn, httpattr.NameMethod, httpattr.NamePath)
}

// billsBySpelling reports whether the first entry's policy is metered, and a later metered policy has one of its routes in
// another spelling. That policy may then be billed instead, which a client cannot tell from the expressions.
func billsBySpelling(entries []entry) bool {
	own := entries[0].rank.policy
	return own.Meter != nil && slices.ContainsFunc(entries, func(other entry) bool {
		isRival := other.route != nil && other.rank.policy != own && other.rank.policy.Meter != nil
		return isRival && slices.ContainsFunc(own.Routes, func(r route.Route) bool {
			return r.Folded.Values[0] == other.route.Folded.Values[0] && r.Path.Values[0] != other.route.Path.Values[0]
		})
	})
}

// A routeSet has the expressions for the paths of those routes that share a method and a rank.
type routeSet struct {
	// An empty method stands for every method.
	method string
	rank   uint32
	paths  []string
}

// listRoutes returns the routes of the first entry's policy in the order of their ranks, and whether all have an
// expression. first is the rank of that entry. Routes share a rank unless another policy ranks between them.
func listRoutes(entries []entry, first uint32) (routes []routeSet, described bool) {
	rank, described := first, true
	for i := range entries {
		e := &entries[i]
		if e.doc != entries[0].doc {
			rank = first + uint32(i) + 1
			continue
		}
		expr, ok := pathRegexp(e.route.Route, e.rank.policy.Unlimited)
		described = described && ok
		methods := e.route.Methods()
		if methods == nil {
			methods = []string{""}
		}
		for _, method := range methods {
			at := slices.IndexFunc(routes, func(r routeSet) bool { return r.method == method && r.rank == rank })
			if at < 0 {
				at, routes = len(routes), append(routes, routeSet{method: method, rank: rank})
			}
			routes[at].paths = append(routes[at].paths, expr)
		}
	}
	return routes, described
}

// anyOf joins expressions as alternatives. The result does not depend on their order or on repetitions.
func anyOf(exprs []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(exprs))), "|")
}

// pathRegexp returns an expression for the paths to which a route may apply.
func pathRegexp(r *route.Route, unlimited bool) (expr string, ok bool) {
	if unlimited {
		return r.Path.Regexp()
	}
	expr, ok = r.Folded.Regexp()
	return "(?:" + letters.ReplaceAllStringFunc(expr, inBothCases) + ")/?", ok
}

var letters = regexp.MustCompile(`\p{Ll}`)

// inBothCases returns a class for a letter in lower case. Clients share no flag that ignores case.
func inBothCases(letter string) string {
	return "[" + letter + strings.Map(unicode.ToUpper, letter) + "]"
}

// withoutMethod returns the description for a request that has no method. Its condition on the method moves to Routes,
// which a request without one matches too.
func withoutMethod(p applied.Scope) applied.Scope {
	if methods, ok := p.Match[httpattr.NameMethod]; ok && p.Routes == nil {
		for method := range strings.SplitSeq(methods, "|") {
			p.Routes = append(p.Routes, applied.Route{Method: method, Path: ".*", Rank: p.Rank})
		}
	}
	p.Match = maps.Clone(p.Match)
	delete(p.Match, httpattr.NameMethod)
	return p
}
