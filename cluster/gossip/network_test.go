package gossip

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
)

func testNetwork(t *testing.T) *network {
	t.Helper()
	n, err := openNetwork(t.Context(), "127.0.0.1:0", "", nil, testLog(t, "a"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Shutdown() })
	return n
}

func dial(t *testing.T, protocol string, n *network) net.Conn {
	t.Helper()
	c, err := netstack.Dial(t.Context(), protocol, n.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestCompressedDatagramsAreDropped(t *testing.T) {
	n := testNetwork(t)
	c := dial(t, "udp", n)
	plain := []byte{checksumMessage, 9, 9, 9, 9, compoundMessage, 2, 0, 2, 0, 1, pingMessage, 9, ackMessage}
	for name, dropped := range map[string][]byte{
		"bare":               {compressedMessage, 1},
		"with a checksum":    {checksumMessage, 0, 0, 0, 0, compressedMessage},
		"with a label":       {labelMessage, 1, 'a', compressedMessage},
		"in a list":          {compoundMessage, 2, 0, 1, 0, 1, pingMessage, compressedMessage},
		"in a list of lists": {checksumMessage, 0, 0, 0, 0, compoundMessage, 1, 0, 5, compoundMessage, 1, 0, 1, compressedMessage},
		"lengths cut short":  {compoundMessage, 2, 0},
		"part cut short":     {compoundMessage, 1, 0, 2, pingMessage},
		"empty":              {},
	} {
		for _, b := range [][]byte{dropped, plain} {
			if _, err := c.Write(b); err != nil {
				t.Fatal(err)
			}
		}
		got := <-n.packets
		for got.From.String() != c.LocalAddr().String() { // of another test that had this port
			got = <-n.packets
		}
		if !bytes.Equal(got.Buf, plain) {
			t.Fatalf("%s: %v was passed on", name, got.Buf)
		}
	}
}

// begin opens a stream that sends a byte, and returns the end that has read it.
func begin(t *testing.T, n *network) net.Conn {
	t.Helper()
	if _, err := dial(t, "tcp", n).Write([]byte{pingMessage}); err != nil {
		t.Fatal(err)
	}
	select {
	case s := <-n.streams:
		if _, err := s.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		return s
	case <-time.After(longest):
		t.Fatal("the stream was not passed on")
		return nil
	}
}

// The oldest stream that has sent nothing makes room for a new one. One that has sent something stays.
func TestSilentStreamsMakeRoom(t *testing.T) { bubble.Run(t, testSilentStreamsMakeRoom) }

func testSilentStreamsMakeRoom(t *testing.T) {
	n := testNetwork(t)
	streams := []net.Conn{begin(t, n)}
	for range maxInbound - 1 {
		dial(t, "tcp", n)
		streams = append(streams, <-n.streams)
	}
	begin(t, n)
	for i, s := range streams {
		if err := s.SetDeadline(time.Time{}); !errtest.ContainsIf(i == 1, err, "closed network connection") {
			t.Errorf("stream %d: %v; want only stream 1 closed", i, err)
		}
	}
}

func TestSixteenStreamsAtOnce(t *testing.T) { bubble.Run(t, testSixteenStreamsAtOnce) }

func testSixteenStreamsAtOnce(t *testing.T) {
	n := testNetwork(t)
	var last net.Conn
	for range 16 {
		last = begin(t, n)
	}
	if n.inbound.TryAcquire(1) {
		t.Fatal("there is room for a 17th stream")
	}
	dial(t, "tcp", n)
	select {
	case <-n.streams:
		t.Fatal("a 17th stream was passed on")
	case <-time.After(50 * time.Millisecond): // a slow machine can only miss a failure
	}
	_ = last.Close()
	<-n.streams
}

func TestBytesOfAStreamAreBounded(t *testing.T) {
	near, far := net.Pipe()
	s, err := testNetwork(t).track(near, false)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		_, _ = far.Write(make([]byte, 2<<20)) // a ping; the write ends with the network
		_ = far.Close()
	}()
	if read, err := io.Copy(io.Discard, s); read != 1<<20 || !errors.Is(err, errTooLarge) {
		t.Errorf("read %d bytes, %v; want 1 MiB, %v", read, err, errTooLarge)
	}
}
