package usertoken

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/weir-io/weir/internal/api/httpverdict"
)

// IsPreflight reports whether a request with this method and header is a CORS preflight. Browsers send no token with
// it, so a route that requires one lets it pass. They send no cookie and no body either. Content-Type shows a body
// that the caller cannot see, as in a proxy's check.
func IsPreflight(method string, header http.Header, hasBody bool) bool {
	if method != http.MethodOptions || header["Access-Control-Request-Method"] == nil {
		return false
	}
	hasCredentials := header["Authorization"] != nil || header["Cookie"] != nil
	hasContent := hasBody || header["Content-Type"] != nil
	return !hasCredentials && !hasContent
}

// Refuse answers a request that needs a valid token and has a fault. A status of 0 means 401, or 503 for [NoKeys]: a 401
// would then log out users whose tokens are good.
func Refuse(w http.ResponseWriter, fault Fault, status int) {
	title, usual := "Unauthorized", http.StatusUnauthorized
	switch fault {
	case NoKeys:
		title, usual = "Tokens cannot be verified", http.StatusServiceUnavailable
		w.Header().Set("Retry-After", "5")
	case Missing:
		w.Header().Set("WWW-Authenticate", "Bearer")
	default:
		w.Header().Set("WWW-Authenticate", `Bearer error="invalid_token"`)
	}
	status = cmp.Or(status, usual)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Content-Type", httpverdict.ContentType)
	w.WriteHeader(status)
	const problem = `{"type":"about:blank","title":%q,"status":%d,"detail":%q,"error":{"message":%[3]q}}`
	detail := fmt.Sprintf("the request needs a valid bearer token (%s)", fault)
	_, _ = fmt.Fprintf(w, problem+"\n", title, status, detail) // an error means that the client has disconnected
}
