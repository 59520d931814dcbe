// Package httpverdict expresses a verdict in HTTP: the fields that tell a client its quota,
// and the status and body of a denial.
//
// The fields RateLimit-Policy and RateLimit are those of
// draft-ietf-httpapi-ratelimit-headers-11 and -12, Retry-After is that of RFC 9110. The client's
// middleware, the proxy and a node's answers to proxies all write them with this package, so that
// clients see the same fields from every front end.
//
// All functions are pure; a [Verdict] is safe for concurrent use while it is not modified.
package httpverdict
