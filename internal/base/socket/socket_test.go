package socket

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/nettest"
)

// pair returns both ends of a TCP connection, each as wrap makes it.
func pair(t *testing.T, wrap func(net.Conn) net.Conn) (a, b net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if a, err = net.Dial("tcp", l.Addr().String()); err == nil {
		b, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return wrap(a), wrap(b)
}

func TestKeepsTheContractOfConn(t *testing.T) {
	nettest.TestConn(t, func() (a, b net.Conn, stop func(), err error) {
		a, b = pair(t, Direct)
		return a, b, func() { _, _ = a.Close(), b.Close() }, nil
	})
}

func TestWritesGoOnWhenThereIsRoom(t *testing.T) {
	a, b := pair(t, Direct)
	sent := make([]byte, 16<<20)
	_, _ = rand.Read(sent)
	go func() {
		defer func() { _ = a.Close() }()
		for rest := sent; len(rest) > 0; {
			n, err := a.Write(rest[:min(len(rest), 50_000)])
			if err != nil {
				return
			}
			rest = rest[n:]
		}
	}()
	time.Sleep(20 * time.Millisecond) // the buffers fill
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("received %d bytes and %v, want the %d that were sent", len(got), err, len(sent))
	}
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	failures := func(wrap func(net.Conn) net.Conn) string {
		a, b := pair(t, wrap)
		p := make([]byte, 1)
		both := func() error {
			_, read := a.Read(p)
			_, write := a.Write(p)
			return errors.Join(read, write)
		}
		_ = a.SetDeadline(time.Unix(1, 0))
		late := both()
		_ = a.SetDeadline(time.Time{})
		_ = b.(interface{ SetLinger(int) error }).SetLinger(0)
		_ = b.Close()
		reset := both()
		_ = a.Close()
		return strings.ReplaceAll(fmt.Sprintln(late, reset, both()), fmt.Sprintf("%v->%v", a.LocalAddr(), a.RemoteAddr()), "")
	}
	if got, want := failures(Direct), failures(func(c net.Conn) net.Conn { return c }); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestAllocatesNothing(t *testing.T) {
	a, b := pair(t, Direct)
	p := make([]byte, 1)
	if n := testing.AllocsPerRun(100, func() { _, _ = a.Write(p); _, _ = b.Read(p) }); n > 0 {
		t.Errorf("a write and a read allocate %v times", n)
	}
}

func TestWaitAfter(t *testing.T) {
	a, b := pair(t, Direct)
	waiter, ok := a.(Waiter)
	if !ok {
		t.Skip("this system has no Waiter")
	}
	go func() { _, _ = io.Copy(b, b) }()
	p, sent := make([]byte, 1), 0
	send := func() error {
		sent++
		_, err := a.Write(p)
		return err
	}
	_ = a.SetReadDeadline(time.Now().Add(time.Minute))
	for range 1000 {
		if timedOut, err := waiter.WaitAfter(send); timedOut || err != nil {
			t.Fatalf("WaitAfter = %t, %v; want the reply", timedOut, err)
		}
		if _, err := a.Read(p); err != nil {
			t.Fatalf("a reply was missed: %v", err)
		}
	}
	if timedOut, err := waiter.WaitAfter(func() error { return io.ErrShortWrite }); timedOut || !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("WaitAfter: %v, want the error of send at once", err)
	}
	_ = a.SetReadDeadline(time.Unix(1, 0))
	if timedOut, err := waiter.WaitAfter(send); !timedOut || err != nil || sent != 1001 {
		t.Errorf("after the deadline: %t, %v, and %d sent in all; want a timeout and 1001", timedOut, err, sent)
	}
}
