package proxy

import (
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/weir-io/weir/internal/attribute/urlpath"
)

// refusalInHTTP2 returns a cause if HTTP/1 cannot carry a request of HTTP/2 as it is. The server lets
// these pass. The service would get the key " k1" as "k1", and no host in place of an invalid one.
func refusalInHTTP2(r *http.Request) urlpath.Cause {
	switch {
	case r.ProtoMajor != 2:
		return ""
	case !httpguts.ValidHeaderFieldName(r.Method): // both are tokens
		return "the method has an invalid character"
	case !httpguts.ValidHostHeader(r.Host):
		return "the host has an invalid character"
	case strings.Contains(r.RequestURI, " "):
		return "the path has a space: escape it as %20"
	}
	for _, values := range r.Header {
		for _, value := range values {
			if value != strings.Trim(value, " \t") {
				return "the value of a header begins or ends with white space"
			}
		}
	}
	return ""
}
