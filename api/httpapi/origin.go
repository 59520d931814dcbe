package httpapi

import (
	"net"
	"net/http"
	"strings"

	"github.com/weir-io/weir/api/admission"
	"github.com/weir-io/weir/httpattr"
)

// decidePath is where proxies ask. They pass on the fields of their clients, Origin among them.
const decidePath = "/v1/decide"

// foreignPage returns why a request of a page in a browser is refused, "" if it is served. Programs send
// no Origin. Unlike [http.CrossOriginProtection] it refuses every method, and checks Host.
func foreignPage(r *http.Request) string {
	origin := r.Header.Get("Origin")
	if origin == "" || r.URL.Path == decidePath {
		return ""
	}
	if !sameOrigin(r, origin) {
		return "the request comes from a page of another origin: send it from a program, without the field Origin"
	}
	// A page is of the same origin as the node if its owner points its name at 127.0.0.1 (DNS rebinding).
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if ok && local.IP.IsLoopback() && !loopbackHost(r.Host) {
		return "a page has reached a loopback address under another name: open it as localhost or 127.0.0.1"
	}
	return ""
}

// sameOrigin believes Sec-Fetch-Site, which no page can set and which stays true if a proxy replaces Host.
func sameOrigin(r *http.Request, origin string) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site == "same-origin"
	}
	scheme, host, ok := strings.Cut(origin, "://")
	if admission.OfHTTP(r).Encrypted() && scheme != "https" {
		return false // at the default ports, Host is the same for both schemes
	}
	return ok && strings.EqualFold(host, r.Host)
}

// loopbackHost reports whether the field Host names this machine whatever DNS says.
func loopbackHost(field string) bool {
	host := httpattr.Host(field)
	if addr, ok := httpattr.ParseAddr(host); ok {
		return addr.IsLoopback()
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}
