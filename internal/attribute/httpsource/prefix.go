package httpsource

import (
	"net/http"
	"regexp"
	"strings"
)

// plainPath matches a short path that needs no escaping in HTML, a cookie or a redirect, and cannot name another host.
var plainPath = regexp.MustCompile(`^(/[\w~-][\w.~:@-]{0,63}){1,12}$`)

// Prefix returns the path that a reverse proxy has removed from a request, as X-Forwarded-Prefix names it, without
// a final slash. It returns "" if there is none, or if it is not a plain path.
func Prefix(r *http.Request) string {
	if prefix := strings.TrimSuffix(r.Header.Get("X-Forwarded-Prefix"), "/"); plainPath.MatchString(prefix) {
		return prefix
	}
	return ""
}
