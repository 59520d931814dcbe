package policy

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/weir-io/weir/httpattr"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/base/applied"
	"github.com/weir-io/weir/policy/document"
)

// maxRoutesRegexp bounds the bytes of the expression for the paths of a policy's routes.
const maxRoutesRegexp = 4096

// describeRoutes adds a policy's routes to its description, as conditions on method and path. A client keeps one
// description of each policy, so the conditions cover all routes. The description is partial if they cover more.
func describeRoutes(p *applied.Policy, spec *document.Policy) {
	var paths, methods []string
	pairs, described, anyMethod := 0, true, false
	for i := range spec.Routes {
		r := &spec.Routes[i]
		expr, ok := pathRegexp(r, spec.Unlimited)
		paths, described = append(paths, expr), described && ok
		methods, anyMethod = append(methods, r.Methods()...), anyMethod || r.Method == ""
		pairs += len(r.Methods())
	}
	paths, methods = slices.Compact(slices.Sorted(slices.Values(paths))), slices.Compact(slices.Sorted(slices.Values(methods)))
	if expr := strings.Join(paths, "|"); described && len(expr) <= maxRoutesRegexp {
		p.Match[httpattr.NamePath] = expr
	} else {
		p.DependsOn = append(p.DependsOn, httpattr.NamePath)
	}
	if !anyMethod {
		p.Match[httpattr.NameMethod] = strings.Join(methods, "|")
	}
	if len(methods) > 0 && (anyMethod || pairs != len(methods)*len(paths)) {
		p.DependsOn = append(p.DependsOn, httpattr.NameMethod, httpattr.NamePath)
	}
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

// withoutMethod returns the conditions of a description for a request that has no method.
func withoutMethod(match map[string]string) map[string]string {
	match = maps.Clone(match)
	delete(match, httpattr.NameMethod)
	return match
}
