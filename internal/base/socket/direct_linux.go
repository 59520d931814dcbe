//go:build !386

package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// maxDirect is the most bytes of one system call. The garbage collector cannot stop a thread until the call has returned.
const maxDirect = 64 << 10

// Direct returns a connection that makes the system calls of c itself. It returns c unless that is a [net.TCPConn].
func Direct(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	d := &direct{TCPConn: tcp, raw: raw}
	d.in.try, d.out.try, d.wait.try = d.in.read, d.out.write, d.wait.step
	return d
}

type direct struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
	wait    wait
}

// A transfer has the arguments and results of the running Read or Write, which a closure would allocate each time.
type transfer struct {
	// try is read or write. It reports false if the socket is not ready.
	try func(fd uintptr) bool

	// mu guards the remaining fields.
	mu    sync.Mutex
	bytes []byte
	done  int
	errno syscall.Errno
}

// Read implements [net.Conn].
func (d *direct) Read(p []byte) (int, error) {
	if len(p) == 0 || len(p) > maxDirect {
		return d.TCPConn.Read(p)
	}
	n, err := d.in.run(p, d.raw.Read)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, d.describe("read", err)
}

// Write implements [net.Conn].
func (d *direct) Write(p []byte) (int, error) {
	if len(p) == 0 || len(p) > maxDirect {
		return d.TCPConn.Write(p)
	}
	n, err := d.out.run(p, d.raw.Write)
	return n, d.describe("write", err)
}

// WaitAfter implements [Waiter].
func (d *direct) WaitAfter(send func() error) (timedOut bool, _ error) {
	w := &d.wait
	w.send = send
	// The poller forgets earlier arrivals when Read begins. So send runs inside Read, where a reply cannot come too early.
	timedOut = errors.Is(d.raw.Read(w.try), os.ErrDeadlineExceeded) // other errors come again with the next Read
	if w.send != nil {                                              // the deadline had passed, or the connection is closed
		w.step(0)
	}
	return timedOut, w.err
}

// A wait has the argument and the result of the running WaitAfter.
type wait struct {
	// try is step.
	try func(fd uintptr) bool
	// send is nil once it has been called, and err is its result.
	send func() error
	err  error
}

// step sends when it is first called. It reports false if the wait is to begin.
func (w *wait) step(uintptr) bool {
	send := w.send
	if send == nil {
		return true
	}
	w.send = nil
	w.err = send()
	return w.err != nil
}

// describe returns an error as package net would. net/http tells errors apart by their operation.
func (d *direct) describe(op string, err error) error {
	switch e := err.(type) { //nolint:errorlint // run wraps nothing
	case syscall.Errno:
		return &net.OpError{Op: op, Net: "tcp", Source: d.LocalAddr(), Addr: d.RemoteAddr(), Err: os.NewSyscallError(op, e)}
	case *net.OpError:
		e.Op = op
	}
	return err
}

// run transfers p. poll calls t.try whenever the socket may be ready.
func (t *transfer) run(p []byte, poll func(try func(uintptr) bool) error) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bytes, t.done, t.errno = p, 0, 0
	err := poll(t.try)
	t.bytes = nil
	if err == nil && t.errno != 0 {
		err = t.errno
	}
	return t.done, err
}

func (t *transfer) read(fd uintptr) bool {
	t.call(syscall.SYS_RECVFROM, fd)
	return t.errno != syscall.EAGAIN
}

func (t *transfer) write(fd uintptr) bool {
	for t.errno = 0; t.errno == 0 && t.done < len(t.bytes); {
		t.call(syscall.SYS_SENDTO, fd)
	}
	return t.errno != syscall.EAGAIN
}

// call transfers some of the remaining bytes.
func (t *transfer) call(trap, fd uintptr) {
	n, errno := systemCall(trap, fd, t.bytes[t.done:])
	if t.errno = errno; errno == 0 {
		t.done += n
	}
}
