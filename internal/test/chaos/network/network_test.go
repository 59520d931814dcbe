//go:build linux

package network_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/network"
)

// These are not the default ports of weir, which a node of the user may hold on all addresses.
const tcpPort, udpPort = 7471, 7472

// soon is how long something may take that is to happen; briefly, how long a test waits for
// something that is not.
const (
	soon    = 10 * time.Second
	briefly = 50 * time.Millisecond
)

// An end is a process of a test: it answers what comes with its own name.
type end struct {
	network.Node
	udp *net.UDPConn
	got chan string
}

// start runs ends a, b and c behind a Network.
func start(t *testing.T) (*network.Network, []*end) {
	t.Helper()
	var ends []*end
	var nodes []network.Node
	for i, name := range []string{"a", "b", "c"} {
		e := &end{got: make(chan string, 100)}
		e.Node = network.Node{
			Name: name, Bound: netip.AddrFrom4([4]byte{127, byte(os.Getpid()%200) + 20, 1, byte(i + 1)}),
			Advertised: netip.AddrFrom4([4]byte{127, byte(os.Getpid()%200) + 20, 2, byte(i + 1)}), TCP: []uint16{tcpPort}, UDP: []uint16{udpPort},
		}
		l, err := net.Listen("tcp", netip.AddrPortFrom(e.Bound, tcpPort).String())
		if err != nil {
			t.Fatal(err)
		}
		if e.udp, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(e.Bound, udpPort))); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = l.Close(), e.udp.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				go func() { _, _ = io.Copy(c, c); _ = c.Close() }()
			}
		}()
		go func() {
			buf := make([]byte, 100)
			for {
				n, from, err := e.udp.ReadFromUDPAddrPort(buf)
				if err != nil {
					return
				}
				e.got <- fmt.Sprintf("%s from %v", buf[:n], from)
			}
		}()
		ends, nodes = append(ends, e), append(nodes, e.Node)
	}
	n, err := network.Listen(nodes)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n, ends
}

// dial connects one end to another as nodes do: from its own address to the advertised one.
func dial(t *testing.T, from, to *end) net.Conn {
	t.Helper()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: from.Bound.AsSlice()}, Timeout: soon}
	c, err := d.Dial("tcp", netip.AddrPortFrom(to.Advertised, tcpPort).String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// echo sends a word and waits for it to come back.
func echo(c net.Conn, word string, patience time.Duration) error {
	if _, err := io.WriteString(c, word); err != nil {
		return err
	}
	return hear(c, word, patience)
}

func hear(c net.Conn, word string, patience time.Duration) error {
	buf := make([]byte, len(word))
	if err := c.SetReadDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	if _, err := io.ReadFull(c, buf); err != nil {
		return err
	}
	if string(buf) != word {
		return fmt.Errorf("heard %q, want %q", buf, word)
	}
	return nil
}

func TestCutHoldsWhatIsSent(t *testing.T) {
	n, ends := start(t)
	a, b, c := ends[0], ends[1], ends[2]
	ab, cb := dial(t, a, b), dial(t, c, b)
	if err := errors.Join(echo(ab, "one", soon), echo(cb, "one", soon)); err != nil {
		t.Fatal(err)
	}
	for _, way := range [][2]string{{"a", "b"}, {"b", "a"}} {
		n.Cut(way[0], way[1], true)
		if err := echo(ab, "two", briefly); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%v cut: %v, want a timeout", way, err)
		}
		if err := echo(cb, "two", soon); err != nil {
			t.Errorf("%v cut, from c to b: %v", way, err)
		}
		n.Cut(way[0], way[1], false)
		if err := hear(ab, "two", soon); err != nil {
			t.Errorf("%v mended: %v", way, err)
		}
	}
	n.Cut("a", "b", true)
	n.Cut("b", "a", true)
	if err := echo(ab, "three", briefly); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("b alone: %v, want a timeout", err)
	}
	if err := echo(dial(t, a, c), "three", soon); err != nil {
		t.Errorf("a and c together: %v", err)
	}
	n.Mend()
	if err := hear(ab, "three", soon); err != nil {
		t.Error(err)
	}
}

func TestRefuseTellsConnectionsByTheirBeginning(t *testing.T) {
	n, ends := start(t)
	a, b := ends[0], ends[1]
	raft, other := dial(t, a, b), dial(t, a, b)
	if err := errors.Join(echo(raft, "raft/1", soon), echo(other, "http/2", soon)); err != nil {
		t.Fatal(err)
	}
	n.Refuse("b", []byte("raft/"))
	if err := echo(raft, "more", soon); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("an open connection: %v, want it broken", err)
	}
	if err := echo(dial(t, a, b), "raft/1", soon); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a new connection: %v, want it broken", err)
	}
	if err := errors.Join(echo(other, "more", soon), echo(dial(t, a, b), "http/2", soon)); err != nil {
		t.Errorf("connections of another protocol: %v", err)
	}
	n.Mend()
	if err := echo(dial(t, a, b), "raft/1", soon); err != nil {
		t.Errorf("after Mend: %v", err)
	}
}

func TestDatagramsComeFromWhereTheirSenderIsThoughtToBe(t *testing.T) {
	n, ends := start(t)
	a, b, c := ends[0], ends[1], ends[2]
	send := func(from *end, word string) {
		if _, err := from.udp.WriteToUDPAddrPort([]byte(word), netip.AddrPortFrom(b.Advertised, udpPort)); err != nil {
			t.Fatal(err)
		}
	}
	next := func(from *end, want string) {
		t.Helper()
		select {
		case got := <-b.got:
			if want = fmt.Sprintf("%s from %v", want, netip.AddrPortFrom(from.Advertised, udpPort)); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		case <-time.After(soon):
			t.Errorf("%q did not come", want)
		}
	}
	send(a, "one")
	next(a, "one")
	n.Cut("a", "b", true)
	send(a, "lost")
	// Datagrams for one node are forwarded in order, so this one shows that the last one was dropped.
	send(c, "behind it")
	next(c, "behind it")
	n.Cut("a", "b", false)
	send(a, "two")
	next(a, "two")
}

// The end of one direction is passed on, and the other one goes on.
func TestEndIsPassedOn(t *testing.T) {
	_, ends := start(t)
	c := dial(t, ends[0], ends[1])
	if _, err := io.WriteString(c, "last"); err != nil {
		t.Fatal(err)
	}
	if err := c.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if rest, err := io.ReadAll(c); err != nil || string(rest) != "last" {
		t.Errorf("read %q, %v, want all that was sent and the end", rest, err)
	}
}

func TestLostWritesComeLate(t *testing.T) {
	n, ends := start(t)
	c := dial(t, ends[0], ends[1])
	n.Lose(1)
	began := time.Now()
	if err := echo(c, "late", time.Minute); err != nil || time.Since(began) < 1200*time.Millisecond {
		t.Errorf("the echo came after %v, %v, want at least 600 ms each way", time.Since(began), err)
	}
}
