// Package freeaddr finds addresses for programs that tests start and that cannot be given a
// listener, or told to choose a port themselves.
package freeaddr

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// Ports below those that systems give to outgoing connections, of which a busy machine has
// thousands: one of them may take a port between its choice and its use.
const (
	first = 10_000
	last  = 32_000
)

// Free returns a loopback address, as host:port, at which no process listens.
func Free(t testing.TB) string {
	t.Helper()
	var err error
	for range 100 {
		addr := fmt.Sprintf("127.0.0.1:%d", first+rand.IntN(last-first))
		var l net.Listener
		if l, err = net.Listen("tcp", addr); err == nil {
			if err = l.Close(); err == nil {
				return addr
			}
		}
	}
	t.Fatalf("no free port from %d to %d: %v", first, last, err)
	return ""
}
