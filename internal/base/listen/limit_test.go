package listen_test

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weir-io/weir/internal/base/listen"
)

func TestLimit(t *testing.T) {
	l, err := listen.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var refused atomic.Int32
	l = listen.LimitFunc(l, 1, func() { refused.Add(1) })
	accepted := make(chan net.Conn, 4)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer func() { _ = l.Close() }()
	wg.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Write([]byte{1})
			accepted <- c
		}
	})
	greeted := func() error {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		_, err = c.Read(make([]byte, 1))
		return err
	}
	for range 2 {
		if err := greeted(); err != nil {
			t.Fatalf("within the limit: %v", err)
		}
		if err := greeted(); !errors.Is(err, io.EOF) {
			t.Fatalf("beyond the limit: %v, want EOF", err)
		}
		c := <-accepted
		_, _ = c.Close(), c.Close() // makes room for one only
	}
	if got := refused.Load(); got != 2 {
		t.Errorf("%d refusals are reported, want 2", got)
	}
}
