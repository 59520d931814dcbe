package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestNameThatDoesNotResolveLeavesTheOthers(t *testing.T) {
	bubble.Run(t, testNameThatDoesNotResolveLeavesTheOthers)
}

func testNameThatDoesNotResolveLeavesTheOthers(t *testing.T) {
	s := startServer(t, allow)
	_, port, _ := net.SplitHostPort(s.addr)
	lookUp := func(ctx context.Context, host string) ([]string, error) {
		switch host {
		case "live":
			return []string{"127.0.0.1"}, nil
		case "silent":
			<-ctx.Done()
		}
		return nil, errors.New("no such host")
	}
	for _, addrs := range [][]string{
		{s.addr, "dns:///gone:1"},
		{"dns:///gone:1", "dns:///live:" + port},
		{"dns:///silent:1", s.addr},
		{"dns:///silent:1", "dns:///live:" + port},
	} {
		c, err := client.New(addrs, client.WithLookUp(lookUp))
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, "a check is answered with "+addrs[0]+" and "+addrs[1], func() bool {
			ok, err := c.Allow(t.Context(), "d")
			return ok && err == nil
		})
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestProbeEndsWhenItsAddressLeavesTheName(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		host, port, _ := net.SplitHostPort(silentAddr(t))
		var current atomic.Value
		current.Store([]string{host})
		lookUp := func(context.Context, string) ([]string, error) { return current.Load().([]string), nil }
		c, err := client.New([]string{"dns:///nodes:" + port, startServer(t, allow).addr}, client.WithLookUp(lookUp))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		probing := func() bool {
			var stacks strings.Builder
			_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
			return strings.Contains(stacks.String(), "(*node).pass")
		}
		eventually(t, "the silent address is probed", func() bool {
			_, _ = c.Allow(t.Context(), "d")
			return probing()
		})
		current.Store([]string{"127.0.0.2"})
		time.Sleep(2 * time.Minute)
		if probing() {
			t.Error("the address is still probed two minutes after it has left the name")
		}
	})
}

// A changingName is a name whose addresses a test replaces. All of its servers have the same port.
type changingName struct {
	port    string
	hosts   atomic.Pointer[[]string]
	lookups atomic.Int64
}

func (n *changingName) set(hosts ...string) { n.hosts.Store(&hosts) }

func (n *changingName) lookUp(context.Context, string) ([]string, error) {
	n.lookups.Add(1)
	return *n.hosts.Load(), nil
}

func (n *changingName) serve(t *testing.T, host string) *server {
	t.Helper()
	l, err := netstack.Listen("tcp", net.JoinHostPort(host, cmp.Or(n.port, "0")))
	if err != nil {
		t.Fatal(err)
	}
	_, n.port, _ = net.SplitHostPort(l.Addr().String())
	return serveOn(t, l, allow)
}

func (n *changingName) client(t *testing.T, opts ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New([]string{"dns:///nodes:" + n.port}, append(opts, client.WithLookUp(n.lookUp))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// failuresDuring makes a check every 10 ms for some time, and returns how many got no verdict.
func failuresDuring(t *testing.T, c *client.Client, d time.Duration) (failed int) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if _, err := c.Allow(t.Context(), "d"); err != nil {
			failed++
		}
	}
	return failed
}

func TestRollingUpdateOfANameLosesNoCheck(t *testing.T) {
	for _, dnsLag := range []time.Duration{0, 1500 * time.Millisecond} {
		for name, opts := range map[string][]client.Option{"one node": nil, "round robin": {client.WithRoundRobin()}} {
			bubble.Subtest(t, fmt.Sprintf("%s, DNS lags by %v", name, dnsLag), func(t *testing.T) {
				var nodes changingName
				hosts := []string{"127.0.1.1", "127.0.1.2", "127.0.1.3", "127.0.1.4", "127.0.1.5", "127.0.1.6"}
				old := []*server{nodes.serve(t, hosts[0]), nodes.serve(t, hosts[1]), nodes.serve(t, hosts[2])}
				nodes.set(hosts[:3]...)
				c := nodes.client(t, opts...)
				failed := failuresDuring(t, c, 2*time.Second)
				for i, s := range old {
					nodes.serve(t, hosts[i+3])
					s.grpc.Stop()
					time.Sleep(10 * time.Millisecond) // no check is under way when the connection ends
					failed += failuresDuring(t, c, dnsLag)
					nodes.set(hosts[i+1 : i+4]...)
					failed += failuresDuring(t, c, 2*time.Second-dnsLag)
				}
				if failed > 0 {
					t.Errorf("%d checks got no verdict, want 0", failed)
				}
			})
		}
	}
}

func TestCheckReachesAddressesThatHaveReplacedAllKnownOnes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var nodes changingName
		old := nodes.serve(t, "127.0.1.1")
		nodes.serve(t, "127.0.1.2")
		nodes.set("127.0.1.1")
		c := nodes.client(t)
		failed := failuresDuring(t, c, 2*time.Second)
		nodes.set("127.0.1.2")
		old.grpc.Stop()
		time.Sleep(10 * time.Millisecond)
		if failed += failuresDuring(t, c, time.Second); failed > 0 {
			t.Errorf("%d checks got no verdict, want 0", failed)
		}
	})
}

func TestLookupsAreBoundedWhileNodesStayDown(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var nodes changingName
		first, second := nodes.serve(t, "127.0.1.1"), nodes.serve(t, "127.0.1.2")
		nodes.set("127.0.1.1", "127.0.1.2")
		c := nodes.client(t, client.WithRoundRobin())
		for _, step := range []struct {
			name        string
			stop        *server
			lasts       time.Duration
			least, most int64
		}{
			{"both nodes answer", nil, 2 * time.Second, 1, 2},
			{"one node refuses", first, 50 * time.Millisecond, 1, 1},
			{"it stays down", nil, 40 * time.Second, 5, 5}, // after 1, 3, 7, 15 and 31 s
			{"both nodes are down", second, 10 * time.Second, 10, 11},
		} {
			if step.stop != nil {
				step.stop.grpc.Stop()
			}
			failuresDuring(t, c, step.lasts)
			if got := nodes.lookups.Swap(0); got < step.least || got > step.most {
				t.Errorf("%s: %d lookups in %v, want %d to %d", step.name, got, step.lasts, step.least, step.most)
			}
		}
	})
}

// The lookups that follow a refused connection must not end the calls at a node that has left the name.
func TestCallOutlastsLookupsAfterItsNodeLeftTheName(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		leaving := startServer(t, func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
			if r.GetDomain() == "slow" {
				time.Sleep(10 * time.Second)
			}
			return allow(ctx, r)
		})
		var nodes changingName
		_, nodes.port, _ = net.SplitHostPort(leaving.addr)
		nodes.serve(t, "127.0.1.2")
		nodes.set("127.0.0.1")
		unary := client.WithGRPC(grpc.WithUserAgent("test")) // other checks do not queue behind the slow one
		c := nodes.client(t, unary, client.WithTimeout(time.Minute))
		time.Sleep(25 * time.Second)
		var slow sync.WaitGroup
		defer slow.Wait()
		slow.Go(func() {
			began := time.Now()
			if _, err := c.Allow(t.Context(), "slow"); err != nil || time.Since(began) < 10*time.Second {
				t.Errorf("the slow check ended after %v with the error %v, want the first node's verdict", time.Since(began), err)
			}
		})
		nodes.set("127.0.1.1", "127.0.1.2") // nothing listens at the first
		failuresDuring(t, c, 11*time.Second)
	})
}

// The nodes still see the name as the authority of their calls.
func TestAPlainNameFailsOverFromAFrozenNode(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var nodes changingName
		var frozen atomic.Pointer[server] // the first one that is asked
		for _, host := range []string{"127.0.1.1", "127.0.1.2"} {
			s := nodes.serve(t, host)
			freeze := func(ctx context.Context) {
				if frozen.CompareAndSwap(nil, s) || frozen.Load() == s {
					<-ctx.Done()
				}
			}
			s.mu.Lock()
			s.health = freeze
			s.check = func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
				if got := metadata.ValueFromIncomingContext(ctx, ":authority"); got[0] != "nodes:"+nodes.port {
					t.Errorf("the authority is %v, want the name", got)
				}
				freeze(ctx)
				return allow(ctx, r)
			}
			s.mu.Unlock()
		}
		nodes.set("127.0.1.1", "127.0.1.2")
		c := connect(t, "nodes:"+nodes.port, client.WithLookUp(nodes.lookUp))
		if failed := failuresDuring(t, c, 20*time.Second); failed > 0 || frozen.Load() == nil {
			t.Errorf("%d checks failed, want 0; a node was asked: %t", failed, frozen.Load() != nil)
		}
	})
}
