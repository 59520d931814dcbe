package connections

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

// A Listener accepts the connections for which its pool has room.
type Listener struct {
	net.Listener
	pool  *Pool
	bytes int64 // what one connection takes
	spare int   // its spare connections; guarded by the pool's mu

	draining    atomic.Bool
	closeSocket func() error  // closes the listener beneath, once
	closed      chan struct{} // closed by Close
	closing     sync.Once
}

// Listen returns l with its connections in the pool. Each of them is taken to need so many bytes of memory.
func (p *Pool) Listen(l net.Listener, bytes int64) *Listener {
	return &Listener{Listener: l, pool: p, bytes: bytes, closeSocket: sync.OnceValue(l.Close), closed: make(chan struct{})}
}

// Accept returns the next connection for which there is room. It closes the others at once, so that their clients try
// another node.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, l.failed(err)
		}
		c, now, age := &Conn{Conn: raw, listener: l}, l.pool.now(), l.pool.cfg.MaxAge
		c.last.Store(int64(wroteAt(now)))
		c.expires.Store(int64(now + age - age/10 + rand.N(age/5+1)))
		if l.pool.admit(c) {
			return c, nil
		}
		_ = raw.Close() // nothing was written
	}
}

// failed logs an error of the listener beneath, and returns it. After Drain it first waits for Close, because a server
// takes an earlier error for a fault.
func (l *Listener) failed(err error) error {
	if l.draining.Load() {
		<-l.closed
	} else if !errors.Is(err, net.ErrClosed) {
		l.pool.acceptLog.Do(func() {
			l.pool.cfg.Logger.Error("a client's connection could not be accepted", "err", err,
				condition.Every(time.Minute))
		})
	}
	return err
}

// Close closes the listener. Its connections stay open.
func (l *Listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return l.closeSocket()
}

// Drain waits for connections that were active within drainQuiet, and for drainTime at most.
const (
	drainQuiet = 200 * time.Millisecond
	drainTime  = time.Second
	drainPoll  = 10 * time.Millisecond
)

// Drain refuses new connections, makes the open ones expired, and waits until each is closed or quiet. A busy client thus
// learns from an answer that it must reconnect, and none of its requests meets the closing of its connection.
func (l *Listener) Drain(ctx context.Context) {
	l.draining.Store(true)
	_ = l.closeSocket() // Close returns the error
	ctx, cancel := context.WithTimeout(ctx, drainTime)
	defer cancel()
	for l.busy() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(drainPoll):
		}
	}
}

// busy reports whether one of the listener's connections was active within drainQuiet.
func (l *Listener) busy() bool {
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	now := l.pool.now()
	for c := range l.pool.conns {
		if c.listener == l && now-time.Duration(c.last.Load()) < drainQuiet {
			return true
		}
	}
	return false
}
