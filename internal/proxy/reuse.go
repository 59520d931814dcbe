package proxy

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
)

// A reuseGuard lets a request use a connection of HTTP/1 only after the previous request has got its response.
//
// The transport puts a connection into its pool before it hands over a response without a body. If the next request
// were cancelled in between, it would close the connection, and the one that the service has served would fail too.
type reuseGuard struct {
	next http.RoundTripper
	// users has a channel for each net.Conn on which a request waits. That request closes the channel.
	users sync.Map
}

func (g *reuseGuard) RoundTrip(r *http.Request) (*http.Response, error) {
	release := func() {}
	defer func() { release() }()
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		if !isHTTP2(got.Conn) {
			release() // the transport may retry on another connection
			release = g.acquire(got.Conn)
		}
	}}
	return g.next.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
}

// acquire waits until the previous user of a connection has released it. That user's response has been read already.
func (g *reuseGuard) acquire(conn net.Conn) (release func()) {
	released := make(chan struct{})
	if previous, ok := g.users.Swap(conn, released); ok {
		<-previous.(chan struct{})
	}
	return func() {
		g.users.CompareAndDelete(conn, released)
		close(released)
	}
}

func isHTTP2(conn net.Conn) bool {
	secure, ok := conn.(*tls.Conn)
	return ok && secure.ConnectionState().NegotiatedProtocol == "h2"
}
