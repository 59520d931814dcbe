// Package frameworks shows one service behind a limit in chi, gin, echo, fiber and connect.
//
// All five use [client.Middleware], so they agree on what a path and a client's address are, and
// on the RateLimit fields. The package is a module of its own, so that weir depends on none of
// the frameworks. Copy limit and the file of your framework.
package frameworks

import (
	"net/http"

	"github.com/weir-io/weir/client"
)

// A middleware is what [client.Middleware] returns.
type middleware = func(http.Handler) http.Handler

// limit returns the middleware that holds requests to the policies of domain shop-api.
func limit(weir client.Checker, opts client.MiddlewareOptions) middleware {
	request := client.HTTPRequest("shop-api", client.FromHTTP(nil), client.FromHeader("client", "X-Client"))
	return client.Middleware(weir, request, opts)
}
