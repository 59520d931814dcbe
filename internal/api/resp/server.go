package resp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/access"
)

// Config is what a Server is made of.
type Config struct {
	Limiter *limiter.Limiter
	Gate    *admission.Gate   // refuses checks until the node can answer one; nil = open
	Budget  *admission.Budget // bounds the memory of long commands and unread answers; nil = no bound
	Guard   *access.Guard     // admits commands; nil = all
	Domain  string            // of the keys of CL.THROTTLE

	MaxConnections int          // 0 = 10,000
	Shed           *shed.Counts // counts the connections beyond them; nil = nothing does
	// Logger is told why a check was refused for its path. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// Limits of a server and its connections.
const (
	maxConnections = 10_000
	idleTimeout    = 5 * time.Minute
)

// Server answers clients of Redis.
type Server struct {
	cfg   Config
	log   *slog.Logger
	calls map[string]*access.Call // of the commands that pass the guard
	ctx   context.Context         // of all checks; ends when Shutdown does not wait any longer
	end   context.CancelFunc

	wg sync.WaitGroup // connections

	mu       sync.Mutex
	shut     bool                 // guarded by mu: no connection may begin
	listener net.Listener         // guarded by mu
	conns    map[*connection]bool // guarded by mu
}

// New returns a server that listens nowhere yet.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, calls: callsOf(cfg.Guard), conns: map[*connection]bool{}, log: slog.New(slog.DiscardHandler)}
	if cfg.Logger != nil {
		s.log = slog.New(collapse.New(cfg.Logger.Handler(), "cause"))
	}
	s.ctx, s.end = context.WithCancel(context.Background())
	return s
}

// Serve answers the commands that arrive at l until Shutdown, and closes l.
func (s *Server) Serve(l net.Listener) error {
	s.mu.Lock()
	s.listener = l
	shut := s.shut
	s.mu.Unlock()
	if shut {
		return l.Close()
	}
	for {
		c, err := l.Accept()
		if err != nil {
			if s.stopping() {
				return nil
			}
			if _, ok := errors.AsType[net.Error](err); ok { // as too many open files: others go on
				time.Sleep(acceptPause)
				continue
			}
			return fmt.Errorf("serve Redis clients at %s: %w", l.Addr(), err)
		}
		s.accept(c)
	}
}

// acceptPause lies between two attempts to accept a connection while the system has none to give.
const acceptPause = 10 * time.Millisecond

func (s *Server) accept(c net.Conn) {
	conn := newConnection(s, c)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shut || len(s.conns) >= cmp.Or(s.cfg.MaxConnections, maxConnections) {
		if !s.shut {
			s.cfg.Shed.Add(shed.Connections)
		}
		_ = c.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = c.Write([]byte("-ERR max number of clients reached\r\n")) // a new connection has room for it
		_ = c.Close()
		return
	}
	s.conns[conn] = true
	s.wg.Go(func() {
		conn.serve()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, conn)
	})
}

func (s *Server) stopping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.shut
}

// Shutdown accepts no more commands and returns once those that were read are answered. Connections
// that still have unread answers when ctx ends are closed.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.shut = true
	if s.listener != nil {
		_ = s.listener.Close() // Serve returns
	}
	for c := range s.conns {
		_ = c.conn.SetReadDeadline(time.Unix(1, 0)) // what it reads now is the last
	}
	s.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.wg.Wait()
	}()
	defer s.end()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	s.end()
	s.mu.Lock()
	for c := range s.conns {
		_ = c.conn.Close()
	}
	s.mu.Unlock()
	<-done
	return fmt.Errorf("connections with unread responses were closed: %w", ctx.Err())
}
