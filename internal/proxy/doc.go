// Package proxy is a reverse proxy that limits requests to an unchanged HTTP service.
//
// A [Proxy] asks the cluster about each request by the client's middleware, and passes on
// what is allowed. Answers stream, connections may be upgraded, and a request to the service
// ends when its client leaves. Package httpattr defines the attributes of a request, as for
// every other front end.
//
// A Proxy is safe for concurrent use. [Proxy.Serve] runs until its context ends, and returns
// when all requests are answered or given up; the time comes from the runtime. A Proxy with an access
// log has a goroutine that writes it, until [Proxy.Close].
package proxy
