package proxy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
)

// Limits of clients' connections.
const (
	headerTimeout  = 10 * time.Second
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 64 << 10
	maxStreams     = 100      // requests at a time on a connection of HTTP/2
	maxFrameBytes  = 16 << 10 // of HTTP/2; each connection keeps a buffer of its largest frame
)

// handoverTime is how long a proxy that has left a shared port still takes requests on its connections. A server that
// shuts down drops the requests that are on their way to it.
const handoverTime = time.Second

// Serve answers the requests that arrive at l until ctx ends. Then it accepts no more, gives
// those in flight the time grace, ends what is left, upgraded connections too, and returns.
// It speaks HTTP/2 on each connection of type *tls.Conn that has agreed on it. The PROXY protocol lies below TLS,
// so it needs a [netstack.Layered].
func (p *Proxy) Serve(ctx context.Context, l net.Listener, grace time.Duration) error {
	layered, ok := l.(netstack.Layered)
	if ok {
		l = layered.Secure(p.pace(peerListener{layered.Listener, p}))
	}
	requests, end := context.WithCancel(context.Background())
	defer end()
	var open inFlight
	server := p.newServer(requests, &open)
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	select {
	case err := <-served:
		return fmt.Errorf("serve at %s: %w", l.Addr(), err)
	case <-ctx.Done():
	}
	wait, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	if layered.Leave != nil {
		open.leaving.Store(true)
		layered.Leave()
		time.Sleep(min(handoverTime, grace/2))
	}
	err := server.Shutdown(wait) // does not wait for upgraded connections
	done := open.end()
	select {
	case <-done:
	case <-wait.Done():
	}
	if wait.Err() != nil { // also without a request in flight, a client may be in the middle of its head
		p.log.Info("requests were cancelled after the shutdown grace period", "grace", grace)
		end()
		err = server.Close()
		<-done
	}
	if ended := <-served; !errors.Is(ended, http.ErrServerClosed) {
		err = errors.Join(err, ended)
	}
	return err
}

// servingKey is the key of a context that ends with the grace. That of a request also ends when a read fails.
type servingKey struct{}

// newServer returns a server whose requests count in open, and end with ctx.
func (p *Proxy) newServer(ctx context.Context, open *inFlight) *http.Server {
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !open.begin() {
				panic(http.ErrAbortHandler)
			}
			defer open.requests.Done()
			if open.leaving.Load() && r.Header["Upgrade"] == nil {
				w.Header().Set("Connection", "close")
			}
			p.ServeHTTP(w, r)
		}),
		BaseContext:       func(net.Listener) context.Context { return context.WithValue(ctx, servingKey{}, ctx) },
		ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams, MaxReadFrameSize: maxFrameBytes, WriteByteTimeout: p.cfg.StallTimeout,
		},
		DisableGeneralOptionsHandler: true, // "OPTIONS *" is for the service
		ErrorLog:                     slog.NewLogLogger(p.log.Handler(), slog.LevelDebug),
	}
	if p.servesGRPC() {
		server.Protocols = new(http.Protocols)
		server.Protocols.SetHTTP1(true)
		server.Protocols.SetHTTP2(true)
		server.Protocols.SetUnencryptedHTTP2(true)
	}
	return server
}

// inFlight counts the requests that are being answered, upgraded connections too.
type inFlight struct {
	// leaving is set once clients are to take their next requests to a successor.
	leaving atomic.Bool

	mu       sync.Mutex
	ended    bool           // guarded by mu: no request may begin
	requests sync.WaitGroup // Add only while mu is held and ended is false
}

// begin reports whether a request may begin, and counts it.
func (f *inFlight) begin() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.ended {
		f.requests.Add(1)
	}
	return !f.ended
}

// end lets no request begin, and closes done when none is left.
func (f *inFlight) end() (done <-chan struct{}) {
	f.mu.Lock()
	f.ended = true
	f.mu.Unlock()
	none := make(chan struct{})
	go func() {
		f.requests.Wait()
		close(none)
	}()
	return none
}
