package client

import (
	"net/http"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/bounds"
)

func isRawPath(a Attribute) bool { return a.Key == urlpath.RawAttribute }

// withRawPath adds the path as it was written to the attributes of a check, if it has an escaped slash and the check has
// the request's own path. A node then also counts the reading in which that slash stays within its segment, as
// [http.ServeMux] has it. The request must be refused if there is a cause.
func withRawPath(r *http.Request, attributes []Attribute) ([]Attribute, urlpath.Cause) {
	target := requestTarget(r)
	written, _, _ := strings.Cut(target, "?")
	if !urlpath.HasEscapedSlash(written) || slices.ContainsFunc(attributes, isRawPath) {
		return attributes, ""
	}
	path, _ := httpattr.Path(target)
	if !slices.ContainsFunc(attributes, func(a Attribute) bool { return isPath(a) && httpattr.PathValue(a.Value) == path }) {
		return attributes, ""
	}
	attributes = slices.DeleteFunc(slices.Clone(attributes), func(a Attribute) bool { return a.Value == "" })
	if len(attributes) >= bounds.MaxAttributes && !slices.ContainsFunc(attributes, isEnds) { // checkable drops ends for room
		return nil, urlpath.NoRoom
	}
	raw := urlpath.RawText(urlpath.MergeSlashes(urlpath.Of(written))) // Go's routers read no host in "//x/a"
	return append(attributes, Attribute{urlpath.RawAttribute, raw}), ""
}
