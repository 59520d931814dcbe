package proxy

import (
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weir-io/weir/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/policy/pattern"
)

// A route selects requests by their path, and perhaps their method.
type route struct {
	text   string // as it was configured
	method string // "" = any
	path   pattern.Set
}

type routes []route

var routeSyntax = regexp.MustCompile(`^(?:([A-Za-z]+) +)?(/[^\s?#%;]*)$`)

// parseRoutes reads routes of the form "POST /login" or "/v1/**".
func parseRoutes(texts []string) (routes, error) {
	var all routes
	for _, text := range texts {
		parts := routeSyntax.FindStringSubmatch(strings.TrimSpace(text))
		if parts == nil {
			return nil, fmt.Errorf("%.80q is not a route: write one as /v1/** or 'POST /login', without query and escapes", text)
		}
		path, err := pattern.Parse(loosePath(parts[2]), false)
		if err != nil {
			return nil, fmt.Errorf("route %.80q: %w", text, err)
		}
		all = append(all, route{parts[0], strings.ToUpper(parts[1]), pattern.One(path)})
	}
	return all, nil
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
		hasMethod := one.method == "" || one.method == method || (one.method == http.MethodGet && method == http.MethodHead)
		matches := func(path string) bool { return one.path.Matches(path, new(pattern.Address)) }
		return hasMethod && slices.ContainsFunc(paths, matches)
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
