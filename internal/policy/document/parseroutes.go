package document

import (
	"fmt"
	"slices"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// maxRoutes bounds the routes of one policy.
const maxRoutes = 256

// routes reads the field routes of a policy whose match was read. The field may be absent.
func (r *reader) routes(p *Policy, f *strictyaml.Field) {
	if f == nil || strictyaml.Blank(f.Value) {
		return
	}
	list := f.Value
	if !list.Is(strictyaml.List) || len(list.Items) == 0 || len(list.Items) > maxRoutes {
		r.Report(f.Value, f.Path, `want a list of 1 to %d routes, as ["POST /login", "/v1/**"]`, maxRoutes)
		return
	}
	seen := map[string]bool{}
	for i, n := range list.Items {
		path := fmt.Sprintf("%s[%d]", f.Path, i)
		one, ok := r.route(n, path)
		if !ok {
			continue
		}
		if seen[one.String()] {
			r.Report(n, path, "repeated: %s is in the list already; keep one", strictyaml.Clip(one.String()))
		}
		seen[one.String()], p.Routes = true, append(p.Routes, one)
	}
	for _, c := range p.Match {
		if p.RoutesName(c.Attribute) {
			r.Report(f.Key, f.Path, "routes and match both name %s: remove it from match", c.Attribute)
		}
	}
}

// route reads one route.
func (r *reader) route(n *strictyaml.Node, path string) (route.Route, bool) {
	if strictyaml.Blank(n) {
		r.Report(n, path, "blank: write a route or remove it")
		return route.Route{}, false
	}
	text, ok := r.Text(n, path)
	if !ok {
		return route.Route{}, false
	}
	method, glob, err := route.Split(text)
	if err != nil {
		r.Report(n, path, "%s %v", strictyaml.Clip(text), err)
		return route.Route{}, false
	}
	r.refuseStray(n, path, text)
	one, err := route.New(method, glob)
	if tooLong := err; tooLong != nil {
		if one, err = route.NewLiteral(method, glob); err == nil {
			r.refuseChange(n, path, tooManyParameters, tooLong)
		}
	}
	if err != nil {
		r.Report(n, path, "%v", err)
		return route.Route{}, false
	}
	if one.HasParameters() {
		r.widenings++
	}
	if why := route.AdviseMethod(method, glob); route.MeansEveryMethod(method) {
		r.refuseChange(n, path, "%s", why)
	} else if why != "" { // it may be an extension, such as PURGE
		r.warn(n, path, "%s", why)
	}
	r.adviseGlob(httpattr.NamePath, n, path, pattern.Pattern{Text: glob})
	return one, true
}

// RoutesName reports whether one of the policy's routes is a condition on an attribute.
func (p *Policy) RoutesName(attribute string) bool {
	return slices.ContainsFunc(p.Routes, func(r route.Route) bool {
		return attribute == httpattr.NamePath || (attribute == httpattr.NameMethod && r.Method != "")
	})
}

// routesText returns routes as documents write them.
func routesText(routes []route.Route) string {
	if len(routes) == 0 {
		return none
	}
	texts := make([]string, len(routes))
	for i := range routes {
		texts[i] = routes[i].String()
	}
	return list(texts)
}
