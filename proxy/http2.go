package proxy

import (
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/weir-io/weir/httpattr"
)

// oddInHTTP2 returns the part of a request of HTTP/2 that HTTP/1 cannot carry as it is, "" for none. The server lets
// these pass. The service would get the key " k1" as "k1", and no host in place of an invalid one.
func oddInHTTP2(r *http.Request) string {
	switch {
	case r.ProtoMajor != 2:
		return ""
	case !httpguts.ValidHeaderFieldName(r.Method): // both are tokens
		return httpattr.NameMethod
	case !httpguts.ValidHostHeader(r.Host):
		return httpattr.NameHost
	case strings.Contains(r.RequestURI, " "):
		return httpattr.NamePath
	}
	for name, values := range r.Header {
		for _, value := range values {
			if value != strings.Trim(value, " \t") {
				return "field " + name
			}
		}
	}
	return ""
}
