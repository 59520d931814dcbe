package httpsource

import (
	"net/http"
	"slices"
	"strings"

	"github.com/weir-io/weir/httpattr"
)

var routedMethods = []string{
	http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut,
	http.MethodPatch, http.MethodDelete, http.MethodOptions, http.MethodTrace,
}

// hasAmbiguousMethod reports whether some router serves a request that is not valid with its method. Django reads "post"
// as "POST". The target "*" is only for OPTIONS, but Fastify reads "GET *" as "GET /".
func hasAmbiguousMethod(r httpattr.Request) bool {
	if r.Target == "*" && r.Method != "" {
		return r.Method != http.MethodOptions
	}
	upper := strings.ToUpper(r.Method)
	return upper != r.Method && slices.Contains(routedMethods, upper)
}
