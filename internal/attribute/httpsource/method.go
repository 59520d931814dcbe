package httpsource

import (
	"net/http"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
)

var routedMethods = []string{
	http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut,
	http.MethodPatch, http.MethodDelete, http.MethodOptions, http.MethodTrace,
}

// methodRefusal returns a cause if some router serves a request that is not valid with its method. Django reads "post"
// as "POST". The target "*" is only for OPTIONS, but Fastify reads "GET *" as "GET /".
func methodRefusal(r httpattr.Request) urlpath.Cause {
	if r.Target == "*" && r.Method != "" && r.Method != http.MethodOptions {
		return "the target * is only for the method OPTIONS"
	}
	upper := strings.ToUpper(r.Method)
	if upper != r.Method && slices.Contains(routedMethods, upper) {
		return "the method is not in capitals"
	}
	return ""
}
