// Package freeaddr finds addresses for programs that tests start and that cannot be given a
// listener, or told to choose a port themselves.
package freeaddr

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"testing"

	"github.com/weir-io/weir/internal/base/netstack"
)

// Ports below those that systems give to outgoing connections, of which a busy machine has
// thousands: one of them may take a port between its choice and its use. As many ports again follow them, for the locks.
const (
	first = 10_000
	count = 11_000
)

// Free returns a loopback address, as host:port, at which no process listens. Until the test ends, no other call returns
// that address, also in another process. Its program may start late, or stop and start again.
func Free(t testing.TB) string {
	t.Helper()
	var err error
	for range 100 {
		port := first + rand.IntN(count)
		var lock net.PacketConn
		if lock, err = netstack.ListenPacket("udp", loopback(port+count)); err != nil {
			continue
		}
		if err = probe(loopback(port)); err == nil {
			t.Cleanup(func() { _ = lock.Close() })
			return loopback(port)
		}
		_ = lock.Close()
	}
	t.Fatalf("no free port from %d to %d: %v", first, first+count, err)
	return ""
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// probe returns an error unless an address is free for TCP, and for UDP, which gossip uses too.
func probe(addr string) error {
	tcp, err := netstack.Listen("tcp", addr)
	if err != nil {
		return err
	}
	udp, err := netstack.ListenPacket("udp", addr)
	if err == nil {
		err = udp.Close()
	}
	return errors.Join(err, tcp.Close())
}
