// Package cors lets a page of another origin read the responses that weir writes in place of a service.
//
// It keeps no state, and is safe for concurrent use.
package cors

import "net/http"

// ExposeRefusal adds to the fields of a refusal those that a browser needs to show it to the page that sent r.
//
// It allows any origin, but not credentials: a foreign page must learn nothing about a visitor's cookies. A bearer token
// that the page sets itself needs no such permission. Fields that the response of a policy has set stay as they are.
func ExposeRefusal(refusal http.Header, r *http.Request) {
	if r.Header["Origin"] == nil {
		return
	}
	if refusal["Access-Control-Allow-Origin"] == nil {
		refusal.Set("Access-Control-Allow-Origin", "*")
	}
	refusal.Add("Access-Control-Expose-Headers", "Retry-After, RateLimit, RateLimit-Policy, WWW-Authenticate, X-Should-Retry")
}
