// Package route reads routes such as "POST /login" or "/v1/orders/*/lines", which select requests by method and path.
// It also recognises the notations of other routers, and says what to write in their place.
//
// The package is pure. A [Route] is immutable and safe for concurrent use.
package route

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// A Route is one route of a policy.
type Route struct {
	// Method is in capitals. It is "" if the route has every method.
	Method string
	// Written is the path as it was written.
	Written string
	// Path is a plain path or a glob. It has * for each parameter of Written.
	Path pattern.Set
	// Folded is Path for paths that have passed [urlpath.Fold].
	Folded pattern.Set
}

var syntax = regexp.MustCompile(`^(?:([A-Za-z]+) +)?(/[^\s?#%;]*)$`)

// Split returns the method of a route in capitals, and its path.
func Split(text string) (method, path string, err error) {
	parts := syntax.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil {
		return "", "", errors.New("is not a route: " + whyMalformed(strings.TrimSpace(text)))
	}
	return strings.ToUpper(parts[1]), parts[2], nil
}

// New returns the route for the results of [Split]. A whole segment {name} or :name matches any segment.
func New(method, path string) (Route, error) { return compile(method, path, ExpandParameters(path)) }

// NewLiteral is [New] with parameters as plain text.
func NewLiteral(method, path string) (Route, error) { return compile(method, path, path) }

func compile(method, written, path string) (Route, error) {
	exact, err := pattern.Parse(path, false)
	if err != nil {
		return Route{}, err
	}
	folded, err := pattern.Parse(urlpath.Fold(path), false)
	if err != nil {
		return Route{}, err
	}
	return Route{method, written, pattern.One(exact.NoEmptySegments()), pattern.One(folded.NoEmptySegments())}, nil
}

// String returns the route as documents write it.
func (r *Route) String() string { return strings.TrimSpace(r.Method + " " + r.Written) }

// HasParameters reports whether the route has a segment {name} or :name that matches any segment.
func (r *Route) HasParameters() bool { return r.Written != r.Path.Values[0] }

// Position returns the position of the segment {name} or :name in the paths that the route matches. The first is 1.
// The error completes a sentence about the route.
func (r *Route) Position(name string) (int, error) {
	segments := strings.Split(r.Written, "/")
	isNamed := func(segment string) bool {
		return namedSegment.MatchString(segment) && (segment == "{"+name+"}" || segment == ":"+name)
	}
	at := slices.IndexFunc(segments, isNamed)
	switch {
	case at < 0 || !r.HasParameters():
		return 0, fmt.Errorf("has no segment {%s}: name it in each route, or give this route a policy of its own", name)
	case slices.ContainsFunc(segments[at+1:], isNamed):
		return 0, fmt.Errorf("has the segment {%s} twice: rename one", name)
	case strings.Contains(strings.Join(segments[:at], "/"), "**"):
		return 0, fmt.Errorf("has ** before {%s}, whose position then varies: write * for each segment before it", name)
	}
	return at, nil
}

// Methods returns the methods of the route, or nil if it has all.
func (r *Route) Methods() []string {
	switch r.Method {
	case "":
		return nil
	case "GET":
		return []string{"GET", "HEAD"}
	}
	return []string{r.Method}
}

// HasMethod reports whether a route with the method of its first argument serves a request's method. GET includes HEAD.
func HasMethod(ofRoute, ofRequest string) bool {
	return ofRoute == "" || ofRoute == ofRequest || (ofRoute == "GET" && ofRequest == "HEAD")
}

// MayHaveMethod is [HasMethod] apart from letter case. It is also true if the request's method is not known.
func MayHaveMethod(ofRoute, ofRequest string) bool {
	return HasMethod(ofRoute, ofRequest) || ofRequest == "" || strings.EqualFold(ofRoute, ofRequest) ||
		(ofRoute == "GET" && strings.EqualFold(ofRequest, "HEAD"))
}

// MayMatch reports whether the route matches a request apart from letter case, a final slash and path parameters.
func (r *Route) MayMatch(method, path string) bool {
	return MayHaveMethod(r.Method, method) && r.Folded.Matches(urlpath.Fold(urlpath.WithoutParameters(path)), nil)
}
