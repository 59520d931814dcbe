package client

import (
	"net/http"
	"slices"
	"strings"

	"github.com/weir-io/weir/bounds"
	"github.com/weir-io/weir/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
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
	if path, _ := httpattr.Path(target); !slices.Contains(attributes, Attribute{httpattr.NamePath, path}) {
		return attributes, ""
	}
	raw, cause := urlpath.Raw(urlpath.MergeSlashes(urlpath.Of(written))) // Go's routers read no host in "//x/a"
	attributes = slices.DeleteFunc(slices.Clone(attributes), func(a Attribute) bool { return a.Value == "" })
	if cause != "" || len(attributes) >= bounds.MaxAttributes {
		return nil, urlpath.NoRoom
	}
	return append(attributes, Attribute{urlpath.RawAttribute, raw}), ""
}
