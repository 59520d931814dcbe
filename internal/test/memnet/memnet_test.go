package memnet_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/test/memnet"
)

var hostA, hostB = netip.MustParseAddr("127.0.1.1"), netip.MustParseAddr("127.0.1.2")

const (
	// never stands for a round trip that does not end within a minute.
	never = time.Duration(-1)
	quick = 2 * memnet.Latency
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// echo serves an address until the test ends, and sends back what it reads.
func echo(t *testing.T, n *memnet.Network, addr string) {
	l := must(n.Listen("tcp", addr))
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { _ = c.Close() })
			go func() { _, _ = io.Copy(c, c) }()
		}
	}()
}

func dial(t *testing.T, n *memnet.Network, from netip.Addr, addr string) net.Conn {
	return must(n.Dial(t.Context(), "tcp", from, addr))
}

// roundTrip returns how long size bytes take to come back.
func roundTrip(c net.Conn, size int) time.Duration {
	began := time.Now()
	must(0, c.SetDeadline(began.Add(time.Minute)))
	must(c.Write(make([]byte, size)))
	if _, err := io.ReadFull(c, make([]byte, size)); errors.Is(err, os.ErrDeadlineExceeded) {
		return never
	}
	return time.Since(began)
}

func TestFaultsSelectConnections(t *testing.T) {
	for name, tt := range map[string]struct {
		fault memnet.Fault
		// want has the round trips from a to port 1 of b, from a to port 2 of b, and from b to port 1 of a.
		want [3]time.Duration
	}{
		"none":          {memnet.Fault{}, [3]time.Duration{quick, quick, quick}},
		"one direction": {memnet.Fault{From: hostA, Drop: true}, [3]time.Duration{never, never, quick}},
		"one port":      {memnet.Fault{To: hostB, Port: 2, Drop: true}, [3]time.Duration{quick, never, quick}},
		"datagrams":     {memnet.Fault{Network: memnet.UDP, Drop: true}, [3]time.Duration{quick, quick, quick}},
		"delay":         {memnet.Fault{To: hostA, Delay: time.Second}, [3]time.Duration{quick, quick, quick + 2*time.Second}},
		"late answers": {
			memnet.Fault{To: hostB, Direction: memnet.Responses, Delay: time.Second},
			[3]time.Duration{quick + time.Second, quick + time.Second, quick},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := memnet.New()
			for _, addr := range []string{"127.0.1.2:1", "127.0.1.2:2", "127.0.1.1:1"} {
				echo(t, n, addr)
			}
			conns := []net.Conn{dial(t, n, hostA, "127.0.1.2:1"), dial(t, n, hostA, "127.0.1.2:2"), dial(t, n, hostB, "127.0.1.1:1")}
			n.Add(tt.fault)
			for i, c := range conns {
				if got := roundTrip(c, 1); got != tt.want[i] {
					t.Errorf("%s: connection %d takes %v, want %v", name, i, got, tt.want[i])
				}
			}
		})
	}
}

func TestOpenConnectionsStallForATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		echo(t, n, "127.0.1.2:1")
		old := dial(t, n, hostA, "127.0.1.2:1")
		began := time.Now()
		time.AfterFunc(3*time.Second, n.Add(memnet.Fault{OpenOnly: true, Drop: true}))
		if got := roundTrip(dial(t, n, hostA, "127.0.1.2:1"), 1); got != quick {
			t.Errorf("a new connection takes %v, want %v", got, quick)
		}
		roundTrip(old, 1)
		if got, want := time.Since(began), 3*time.Second+memnet.Latency; got != want {
			t.Errorf("the stalled connection answers after %v, want %v", got, want)
		}
	})
}

func TestAConnectionStallsAtItsFirstLargeWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		echo(t, n, "127.0.1.2:1")
		n.Add(memnet.Fault{StallAbove: 1400})
		c := dial(t, n, hostA, "127.0.1.2:1")
		got := []time.Duration{roundTrip(c, 1400), roundTrip(c, 1401), roundTrip(c, 1)}
		if want := []time.Duration{quick, never, never}; !slices.Equal(got, want) {
			t.Errorf("1400, 1401 and 1 bytes take %v, want %v", got, want)
		}
	})
}

func TestOverlappingAddresses(t *testing.T) {
	addresses := []string{":1", "127.0.1.1:1", "127.0.1.2:1"}
	for _, first := range addresses {
		for _, second := range addresses {
			var want error
			if first == second || first == ":1" || second == ":1" {
				want = syscall.EADDRINUSE
			}
			n := memnet.New()
			bind := func(addr string, want error) {
				_, tcp := n.Listen("tcp", addr)
				_, udp := n.ListenPacket("udp", addr)
				if !errors.Is(tcp, want) || !errors.Is(udp, want) {
					t.Errorf("binding %s and then %s: %s gives %v and %v, want %v", first, second, addr, tcp, udp, want)
				}
			}
			bind(first, nil)
			bind(second, want)
		}
	}
}

func TestTheSeedSetsTheLosses(t *testing.T) {
	times := func(seed uint64) (all []time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			n := memnet.New()
			n.Seed(seed)
			echo(t, n, "127.0.1.2:1")
			c := dial(t, n, hostA, "127.0.1.2:1")
			n.Add(memnet.Fault{Loss: 0.1, Direction: memnet.Requests})
			for range 50 {
				all = append(all, roundTrip(c, 1))
			}
		})
		return all
	}
	if first, same, other := times(2), times(2), times(3); !slices.Equal(first, same) || slices.Equal(first, other) {
		t.Errorf("the seeds 2, 2 and 3 give these round trips, want only the first two equal:\n%v\n%v\n%v", first, same, other)
	}
}

func TestDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		echo(t, n, ":1")
		if _, err := n.Listen("tcp", "127.0.1.2:1"); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("binding a port twice: %v, want EADDRINUSE", err)
		}
		if _, err := n.Dial(t.Context(), "tcp", hostA, "127.0.1.2:2"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a dial of a closed port: %v, want ECONNREFUSED", err)
		}
		began := time.Now()
		time.AfterFunc(2500*time.Millisecond, n.Cut(hostB, hostA))
		dial(t, n, hostA, "127.0.1.2:1")
		if took := time.Since(began); took.Round(time.Second) != 3*time.Second {
			t.Errorf("a dial across a cut of 2.5 s took %v, want its attempt after 3 s to succeed", took)
		}
	})
}

func TestLossDelaysWritesAndDropsDatagrams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sent = 100
		n := memnet.New()
		echo(t, n, "127.0.1.2:1")
		stream := dial(t, n, hostA, "127.0.1.2:1")
		from, to := must(n.ListenPacket("udp", "127.0.1.1:1")), must(n.ListenPacket("udp", "127.0.1.2:1"))
		n.Add(memnet.Fault{Loss: 0.3, Direction: memnet.Requests})
		late, buffer := 0, make([]byte, 1)
		for range sent {
			began := time.Now()
			must(from.WriteTo(buffer, to.LocalAddr()))
			must(stream.Write(buffer))
			must(stream.Read(buffer))
			if time.Since(began) >= 200*time.Millisecond {
				late++
			}
		}
		lost := sent
		for err := to.SetReadDeadline(time.Now().Add(time.Second)); err == nil; {
			if _, _, err = to.ReadFrom(buffer); err == nil {
				lost--
			}
		}
		if min(late, lost) < 10 || max(late, lost) > 55 {
			t.Errorf("of %d, %d writes were late and %d datagrams lost, want about 30 each", sent, late, lost)
		}
	})
}

func TestJitterReordersOnlyDatagrams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sent = "abcdefghijklmnop"
		n := memnet.New()
		echo(t, n, "127.0.1.2:1")
		stream := dial(t, n, hostA, "127.0.1.2:1")
		from, to := must(n.ListenPacket("udp", "127.0.1.1:1")), must(n.ListenPacket("udp", "127.0.1.2:1"))
		n.Add(memnet.Fault{Jitter: time.Second})
		for _, letter := range []byte(sent) {
			must(stream.Write([]byte{letter}))
			must(from.WriteTo([]byte{letter}, to.LocalAddr()))
		}
		got := make([]byte, len(sent))
		must(io.ReadFull(stream, got))
		if string(got) != sent {
			t.Errorf("the connection carried %s, want %s", got, sent)
		}
		for i := range got {
			if _, _, err := to.ReadFrom(got[i : i+1]); err != nil {
				t.Fatal(err)
			}
		}
		if slices.IsSorted(got) || string(slices.Sorted(slices.Values(got))) != sent {
			t.Errorf("the datagrams were %s, want %s in another order", got, sent)
		}
	})
}

func TestDroppedDatagramsAreLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		from, to := must(n.ListenPacket("udp", "127.0.1.1:1")), must(n.ListenPacket("udp", "127.0.1.2:1"))
		remove := n.Add(memnet.Fault{From: hostA, Drop: true})
		must(from.WriteTo([]byte("lost"), to.LocalAddr()))
		remove()
		n.Add(memnet.Fault{StallAbove: 4})
		must(from.WriteTo([]byte(strings.Repeat("x", 5)), to.LocalAddr()))
		must(from.WriteTo([]byte("kept"), to.LocalAddr()))
		got := make([]byte, 9)
		size, sender, err := to.ReadFrom(got)
		if string(got[:size]) != "kept" || sender.String() != "127.0.1.1:1" {
			t.Errorf("got %q from %v, %v; want the last datagram", got[:size], sender, err)
		}
	})
}

// grpc-go repeats a call without a pause between a failed write and the end of its reads. Virtual time would stop there.
func TestNoWriteFailsBeforeTheCloseHasArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		l := must(n.Listen("tcp", "127.0.1.2:1"))
		c := dial(t, n, hostA, "127.0.1.2:1")
		must(0, l.Close())
		for range 3 {
			if _, err := c.Write([]byte("a")); err != nil {
				t.Fatalf("before the close has arrived: %v", err)
			}
		}
		time.Sleep(memnet.Latency)
		if _, err := c.Write([]byte("a")); !errors.Is(err, syscall.EPIPE) {
			t.Errorf("afterwards: got %v, want EPIPE", err)
		}
	})
}
