package netstack

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// A Shared is a TCP listener whose port other processes of the same user can bind too. It always uses the system's network.
type Shared struct {
	socket *net.TCPListener
	// closed is closed by Close.
	closed chan struct{}
	once   sync.Once
}

// ListenShared binds a TCP address with SO_REUSEPORT.
func ListenShared(addr string) (*Shared, error) {
	config := net.ListenConfig{Control: reusePort}
	l, err := config.Listen(context.Background(), "tcp", addr)
	if err != nil {
		return nil, err
	}
	return &Shared{socket: l.(*net.TCPListener), closed: make(chan struct{})}, nil
}

// Addr returns the address that was bound.
func (s *Shared) Addr() net.Addr { return s.socket.Addr() }

// Accept returns the next connection. After Leave it waits for Close, so that its server goes on.
func (s *Shared) Accept() (net.Conn, error) {
	c, err := s.socket.Accept()
	if errors.Is(err, net.ErrClosed) {
		<-s.closed
	}
	return c, err
}

// Leave leaves the port to the other processes. It first waits up to a second until the queued connections are accepted,
// because the kernel would reset them.
func (s *Shared) Leave() {
	for end := time.Now().Add(time.Second); hasQueued(s.socket) && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	_ = s.socket.Close() // it fails only if it is closed
}

// Close closes the listener. It can be called more than once.
func (s *Shared) Close() error {
	s.once.Do(func() { close(s.closed) })
	_ = s.socket.Close() // as in Leave
	return nil
}
