package apitest

import (
	"io"
	"net"
	"testing"
	"time"
)

// HungUpAfter sends the beginning of a request and nothing more, and returns how long the server took to
// close the connection. It is meant for virtual time, and gives up after an hour.
func HungUpAfter(t testing.TB, dial func() (net.Conn, error), beginning string) time.Duration {
	t.Helper()
	c, err := dial()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }() // nothing is lost
	began := time.Now()
	if err = c.SetDeadline(began.Add(time.Hour)); err == nil {
		_, err = io.WriteString(c, beginning)
	}
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, c) // any error ends the wait
	return time.Since(began)
}
