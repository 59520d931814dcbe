package proxy

import (
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	routesyntax "github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// A route selects requests by their path, and perhaps their method.
type route struct {
	text   string // as it was configured
	method string // "" = any
	path   pattern.Set
}

type routes []route

// parseRoutes reads routes of the form "POST /login", "/v1/**" or "/users/{id}". It refuses the notations of other routers,
// and calls warn for each route whose method is not a standard one.
func parseRoutes(texts []string, warn func(route, advice string)) (routes, error) {
	var all routes
	for _, text := range texts {
		method, glob, err := routesyntax.Split(text)
		if err != nil {
			return nil, fmt.Errorf("%.80q %w", text, err)
		}
		path, err := pattern.Parse(loosePath(routesyntax.ExpandParameters(glob)), false)
		if err != nil {
			return nil, fmt.Errorf("route %.80q: %w", text, err)
		}
		text = strings.TrimSpace(text)
		ofMethod := routesyntax.AdviseMethod(method, glob)
		if routesyntax.MeansEveryMethod(method) {
			return nil, fmt.Errorf("route %.80q: %s", text, ofMethod)
		}
		if why := routesyntax.AdviseExpanded(glob); why != "" {
			return nil, fmt.Errorf("route %.80q: %s", text, why)
		}
		if ofMethod != "" { // it may be an extension, such as PURGE
			warn(text, ofMethod)
		}
		all = append(all, route{text, method, pattern.One(path)})
	}
	return all, nil
}

// warnOfRoute returns a function that logs a message with the advice on a route.
func (p *Proxy) warnOfRoute(message string) func(route, advice string) {
	return func(route, advice string) { p.log.Warn(message, "route", route, "advice", advice) }
}

// loosePath returns a path in normal form without what many routers ignore: letter case, parameters such as
// ";jsessionid=1", and a final slash.
func loosePath(path string) string {
	path = urlpath.WithoutParameters(path)
	if path != "/" {
		path = strings.TrimSuffix(path, "/")
	}
	return strings.ToLower(path)
}

// match reports whether a request has one of the routes.
func (all routes) match(r *http.Request) bool { return all.index(r) >= 0 }

// index returns the place of the first route that a request has, or -1. A route for GET also has HEAD.
func (all routes) index(r *http.Request) int {
	if len(all) == 0 {
		return -1
	}
	paths, method := appendRoutedPaths(make([]string, 0, 3), r), strings.ToUpper(r.Method)
	return slices.IndexFunc(all, func(one route) bool {
		matches := func(path string) bool { return one.path.Matches(path, new(pattern.Address)) }
		return routesyntax.HasMethod(one.method, method) && slices.ContainsFunc(paths, matches)
	})
}

// appendRoutedPaths appends the paths by which some service may route a request, in lower case.
func appendRoutedPaths(paths []string, r *http.Request) []string {
	sent, plain := httpattr.Path(targetOf(r))
	if !plain { // a long segment has become its hash, which would not match a glob such as /login.*
		sent = path.Clean(r.URL.Path)
	}
	for _, reading := range append(urlpath.ReadingsOf(targetOf(r)), sent) {
		loose := loosePath(reading)
		paths = append(paths, strings.ToLower(reading), loose, loose+"/")
	}
	return paths
}
