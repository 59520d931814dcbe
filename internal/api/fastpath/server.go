// Package fastpath answers plain HTTP/1.1 requests for a few routes at less cost than an [http.Server] does, with that
// server's handler, timeouts and connection context.
//
// A connection begins on the fast path. At the first request that is not plain, the connection goes to net/http for
// good, with that request's bytes unread. A request is plain if it has one of the routes, is not very
// large, and leaves no doubt about where it ends. The fast path refuses nothing itself, so the answer to a malformed
// request always comes from net/http. A client that has gone back to plain requests is soon asked to connect anew.
//
// FuzzAgreesWithNetHTTP checks that any bytes get the same answers with and without the fast path.
// docs/adr/0066-the-fast-path.md has the reasons for the design.
//
// # Handlers
//
// A handler of a fast route must not change its request, or keep it, its URL or its header map after it has returned.
// It may keep their strings. It must answer with a status that allows a body, set Content-Type if it writes a body, and
// leave Connection, Content-Length, Date and Transfer-Encoding to the server. It can neither flush nor hijack. The
// request's context does not end with the answer, but with the connection.
//
// # Concurrency
//
// A [Server] is safe for concurrent use. It runs one goroutine for each listener, which Serve waits for, and one for
// each connection, which Shutdown and Close wait for.
package fastpath

import (
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
)

// A Server is an [http.Server] with a fast path in front of it.
type Server struct {
	// OnHandover is called for each connection that leaves the fast path. It may be replaced before Serve is called.
	OnHandover func(Reason)

	standard *http.Server
	// handler is the one that standard came with.
	handler http.Handler
	// routes are the beginnings of the request lines of the fast path, as "POST /v1/check".
	routes []string
	crowd  crowd

	// stopping is set, while mu is held, when a stop begins.
	stopping atomic.Bool
	mu       sync.Mutex
	// conns are the connections on the fast path. They are guarded by mu.
	conns map[*conn]struct{}
	// running counts the goroutines of conns.
	running sync.WaitGroup
}

// New returns a server that answers routes, written as "POST /v1/check", on the fast path. It takes standard over, which
// must have a handler, an error log, a connection context and all four timeouts.
func New(standard *http.Server, routes ...string) *Server {
	connContext := standard.ConnContext
	standard.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if handed, ok := c.(*handedConn); ok {
			ctx, c = context.WithValue(ctx, handedKey{}, handed), handed.Conn
		}
		return connContext(ctx, c)
	}
	s := &Server{standard: standard, handler: standard.Handler, routes: routes, conns: map[*conn]struct{}{}}
	s.OnHandover = func(Reason) {}
	standard.Handler = http.HandlerFunc(s.serveHanded)
	return s
}

// Serve is like [http.Server.Serve].
func (s *Server) Serve(l net.Listener) error {
	h := &handover{Listener: l, conns: make(chan net.Conn), failed: make(chan error), closed: make(chan struct{})}
	var accepting sync.WaitGroup
	defer accepting.Wait()
	accepting.Go(func() { s.accept(h) })
	return s.standard.Serve(h)
}

// accept starts each new connection on the fast path, until net/http closes the listener.
func (s *Server) accept(h *handover) {
	for {
		raw, err := h.Listener.Accept()
		if err == nil {
			s.start(raw, h)
			continue
		}
		select {
		case h.failed <- err: // net/http decides whether to pause or to stop
		case <-h.closed:
			return
		}
	}
}

func (s *Server) start(raw net.Conn, h *handover) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping.Load() {
		_ = raw.Close() // nothing was read from it
		return
	}
	c := newConn(s, raw)
	s.conns[c] = struct{}{}
	s.running.Go(func() {
		if rest := c.serve(); rest == nil || !h.give(rest) {
			_ = raw.Close() // all answers were flushed
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, c)
	})
}

// Shutdown is like [http.Server.Shutdown]. If it fails, the caller must call Close.
func (s *Server) Shutdown(ctx context.Context) error {
	for _, c := range s.stop() {
		if c.idle.CompareAndSwap(true, false) {
			_ = c.raw.Close() // its goroutine notices
		}
	}
	if err := s.standard.Shutdown(ctx); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() { // ends with the last connection, at the latest in Close
		s.running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		if len(s.stop()) == 0 {
			return nil
		}
		return ctx.Err()
	}
}

// Close is like [http.Server.Close], and waits for the handlers on the fast path.
func (s *Server) Close() error {
	for _, c := range s.stop() {
		_ = c.raw.Close() // its goroutine notices
	}
	defer s.running.Wait()
	return s.standard.Close()
}

// stop lets no further connection start, and returns those on the fast path.
func (s *Server) stop() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping.Store(true)
	return slices.Collect(maps.Keys(s.conns))
}
