// Package decide answers proxies that ask whether to let a request pass: nginx's
// auth_request, the forward_auth of Caddy, Traefik and others, HAProxy's Lua.
//
// The proxy describes its client's request in the fields X-Forwarded-Method, -Uri, -Host
// and -For, or in those that the query names. The query is the operator's, and also says
// which policies are asked. The answer is a status and the fields of package httpverdict.
// Package httpattr says what the request is, package limiter decides.
//
// Many proxies let a request pass if their question ends in an error. Therefore nothing that a
// client writes causes an error: a malformed or ambiguous request is denied.
//
// A [Handler] is safe for concurrent use and starts no goroutine.
package decide
