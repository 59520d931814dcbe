package gossip

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// Bounds of a stream. memberlist believes what a stream says of its length, and makes room for a
// million nodes or 20 MiB of user data before it reads them.
const (
	maxInbound     = 16      // streams of other nodes at once
	maxStreamBytes = 1 << 20 // that are read
	maxNodes       = 1024    // in one list
)

// silentAfter is how long an inbound stream may send nothing while another waits for its room. Nodes
// send at once; with no time at all, a flood of connections would close their streams unread.
const silentAfter = 100 * time.Millisecond

// The first byte of a stream tells what memberlist sends on it. These are all that a node of weir
// sends: it compresses nothing.
const (
	pingMessage     = 0
	ackMessage      = 2
	pushPullMessage = 6
	errorMessage    = 13
)

var errTooLarge = errors.New("the other side sends more than a node of weir does")

// A stream is a connection of gossip. It is closed with its network at the latest, and reads
// nothing that a node of weir would not send. memberlist reads and writes it from one goroutine.
type stream struct {
	net.Conn
	of      *network
	inbound bool
	opened  time.Time
	spoke   atomic.Bool // a byte of plain text was read, so a stream without a key never keeps its room

	in   io.Reader // what was read to check the stream, then the rest; nil before
	left int       // bytes that may still be read
}

// Read reads from the connection, and checks what it says of itself first.
func (s *stream) Read(b []byte) (int, error) {
	if s.in == nil {
		plain, err := s.decrypted()
		if err != nil {
			return 0, err
		}
		head, err := s.check(plain)
		if err != nil {
			return 0, err
		}
		s.in = io.MultiReader(bytes.NewReader(head), plain)
	}
	if s.left <= 0 {
		return 0, errTooLarge
	}
	n, err := s.in.Read(b[:min(len(b), s.left)])
	s.left -= n
	return n, err
}

// Write sends one whole message, as memberlist writes them.
func (s *stream) Write(b []byte) (int, error) {
	if s.of.keys == nil {
		return s.Conn.Write(b)
	}
	if _, err := s.Conn.Write(sealStream(s.of.keys(), b)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// decrypted returns the plain text of the stream. Each side sends one message.
func (s *stream) decrypted() (io.Reader, error) {
	if s.of.keys == nil {
		return s.Conn, nil
	}
	var kind [1]byte
	if _, err := io.ReadFull(s.Conn, kind[:]); err != nil {
		return nil, err
	}
	switch kind[0] {
	case sealedMessage:
	case pingMessage, ackMessage, errorMessage, pushPullMessage, compressedMessage, probeMessage:
		return nil, s.refuse(onlyHere)
	default:
		return nil, fmt.Errorf("a message of kind %d: %w", kind[0], errTooLarge)
	}
	plain, err := unsealStream(s.of.keys(), s.Conn)
	if errors.Is(err, errNoKeyFits) {
		return nil, s.refuse(otherKey)
	}
	return bytes.NewReader(plain), err
}

// check reads the beginning of the stream's plain text and returns it.
func (s *stream) check(plain io.Reader) (head []byte, err error) {
	var read bytes.Buffer
	in := io.TeeReader(io.LimitReader(plain, 256), &read)
	var kind [1]byte
	if _, err := io.ReadFull(in, kind[:]); err != nil {
		return nil, err
	}
	s.spoke.Store(true)
	switch kind[0] {
	case pingMessage, ackMessage, errorMessage:
		return read.Bytes(), nil
	case probeMessage:
		if !s.inbound {
			return read.Bytes(), nil
		}
		s.in = bytes.NewReader(nil) // memberlist finds the stream empty, and closes it
		return nil, cmp.Or(s.of.serveProbe(plain, s), io.EOF)
	case pushPullMessage:
	case sealedMessage:
		return nil, s.refuse(onlyThere)
	case compressedMessage:
		return nil, s.of.oldRelease.meet(s.RemoteAddr(), s.of.log)
	default:
		return nil, fmt.Errorf("a message of kind %d: %w", kind[0], errTooLarge)
	}
	var list struct{ Nodes, UserStateLen int } // as memberlist writes it
	if err := codec.NewDecoder(in, &codec.MsgpackHandle{}).Decode(&list); err != nil {
		return nil, fmt.Errorf("read the head of a list of nodes: %w", err)
	}
	if list.Nodes < 0 || list.Nodes > maxNodes || list.UserStateLen != 0 {
		return nil, fmt.Errorf("a list of %d nodes and %d bytes: %w", list.Nodes, list.UserStateLen, errTooLarge)
	}
	return read.Bytes(), nil
}

// Close closes the connection.
func (s *stream) Close() error {
	s.of.mu.Lock()
	_, open := s.of.conns[s]
	delete(s.of.conns, s)
	s.of.mu.Unlock()
	if open && s.inbound {
		s.of.inbound.Release(1)
	}
	return s.Conn.Close()
}
