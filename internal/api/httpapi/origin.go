package httpapi

import (
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/loopback"
)

// decidePath is where proxies ask. They pass on the fields of their clients, Origin among them.
const decidePath = "/v1/decide"

// foreignPage returns why a request of a page in a browser is refused, "" if it is served. Programs send
// no Origin. Unlike [http.CrossOriginProtection] it refuses every method, and checks Host.
func (s *Server) foreignPage(r *http.Request) string {
	origin := r.Header.Get("Origin")
	if origin == "" || r.URL.Path == decidePath {
		return ""
	}
	if !sameOrigin(r, origin) {
		return "the request comes from a page of another origin: send it from a program, without the field Origin. " +
			"A reverse proxy must pass on the browser's host and port, in nginx with proxy_set_header Host $http_host"
	}
	if s.foreignHost(r) {
		return "a page has reached a loopback address under another name: " + otherHost
	}
	return ""
}

const otherHost = "open it as localhost or 127.0.0.1, or add the name to http_hosts"

// foreignHost reports whether a request has reached a loopback address under a name that anybody may point there.
// A page of that name is of the same origin as the node (DNS rebinding). Over TLS, the browser has checked the name.
func (s *Server) foreignHost(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok || !local.IP.IsLoopback() || admission.OfHTTP(r).Encrypted() {
		return false
	}
	host := httpattr.Host(r.Host)
	return !loopback.InBrowser(host) &&
		!slices.ContainsFunc(s.cfg.Hosts, func(name string) bool { return httpattr.Host(name) == host })
}

// privately returns a handler that refuses foreign hosts also without Origin, which a browser's GET lacks.
func (s *Server) privately(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s.foreignHost(r) {
			problem.WriteStatus(w, http.StatusForbidden, "this loopback address was reached under another name: "+otherHost, "")
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		next(w, r)
	}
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
	// A page of another origin cannot set X-Forwarded-Host without a preflight request, which is refused.
	forwarded, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Host"), ",")
	return ok && host != "" && (strings.EqualFold(host, r.Host) || strings.EqualFold(host, forwarded))
}
