package raftnet

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Streams is a StreamLayer whose Close ends all its connections: raft's transport
// leaves those it accepted to the other side. The deadline of a message moves on while
// its bytes leave: raft gives one of 16 MiB no more time than a heartbeat.
type Streams struct {
	raft.StreamLayer
	mu     sync.Mutex
	conns  map[*stream]struct{} // guarded by mu; the open ones
	closed bool                 // guarded by mu
	shut   bool                 // guarded by mu; see Refuse
	cut    bool                 // guarded by mu; see Cut
}

// Cut closes all connections and those that come, for good.
func (s *Streams) Cut() {
	s.mu.Lock()
	s.cut = true
	s.mu.Unlock()
	s.Refuse(true)
}

// Refuse closes all connections and those that come, until it is called with false.
func (s *Streams) Refuse(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shut = on || s.cut
	if on {
		for c := range s.conns {
			_ = c.Conn.Close() // raft takes it for a lost connection
		}
	}
}

// errRefused is returned by Dial while connections are refused.
var errRefused = errors.New("this node uses no connection of raft while its disk takes no write")

// NewStreams returns a layer of connections.
func NewStreams(l raft.StreamLayer) *Streams {
	return &Streams{StreamLayer: l, conns: make(map[*stream]struct{})}
}

// Accept waits for the next connection of another server.
func (s *Streams) Accept() (net.Conn, error) {
	for {
		c, err := s.StreamLayer.Accept()
		if err != nil {
			return nil, err
		}
		t, err := s.track(c)
		if !errors.Is(err, errRefused) { // the listener goes on
			return t, err
		}
	}
}

// Dial connects to another server.
func (s *Streams) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := s.StreamLayer.Dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	return s.track(c)
}

func (s *Streams) track(c net.Conn) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return nil, errors.Join(net.ErrClosed, c.Close())
	case s.shut:
		return nil, errors.Join(errRefused, c.Close())
	}
	t := &stream{Conn: c, of: s}
	s.conns[t] = struct{}{}
	return t, nil
}

// Close stops accepting and closes every connection.
func (s *Streams) Close() error {
	s.mu.Lock()
	s.closed = true
	open := s.conns
	s.conns = nil
	s.mu.Unlock()
	for c := range open {
		_ = c.Conn.Close() // raft is down: nothing is lost
	}
	return s.StreamLayer.Close()
}

type stream struct {
	net.Conn
	of *Streams

	// Of the message at hand. raft uses a connection from one goroutine at a time.
	deadline time.Time     // zero = none
	timeout  time.Duration // from its beginning to its first deadline
	written  int
}

// Read returns io.EOF if the streams were closed: raft's transport treats any other error as a broken message.
func (c *stream) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if errors.Is(err, net.ErrClosed) {
		err = io.EOF
	}
	return n, err
}

// Close closes the connection.
func (c *stream) Close() error {
	c.of.mu.Lock()
	delete(c.of.conns, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}
