package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// startNamedCluster starts the nodes n1 to n3, and returns their name. Node nI listens at 127.0.1.I.
func startNamedCluster(t *testing.T) (*nodetest.Cluster, *changingName) {
	client.SeedRankings(t)
	cluster := nodetest.Start(t, 3, func(cfg *node.Config) { cfg.GRPCAddr = "127.0.1." + strings.TrimPrefix(cfg.NodeID, "n") + ":7070" })
	cluster.Apply(cluster.Nodes[0], `
domain: d
policies: [{name: all, key: [user], limits: [{algorithm: fixed_window, rate: 1000000/d}]}]`)
	name := &changingName{port: "7070"}
	name.set("127.0.1.1", "127.0.1.2", "127.0.1.3")
	return cluster, name
}

// checksAt returns how many checks each running node receives during a function.
func checksAt(t *testing.T, cluster *nodetest.Cluster, during func()) []int {
	nodes := cluster.Running()
	counts := make([]int, len(nodes))
	add := func(sign int) {
		for i, n := range nodes {
			families, err := n.Config.Registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			for _, family := range families {
				if family.GetName() == "weir_checks_total" {
					for _, series := range family.GetMetric() {
						counts[i] += sign * int(series.GetCounter().GetValue())
					}
				}
			}
		}
	}
	add(-1)
	during()
	add(1)
	return counts
}

func TestClientsOfANameSpreadOverItsNodes(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, func(t *testing.T) {
		cluster, name := startNamedCluster(t)
		clients, allowed := make([]*client.Client, 60), make([]uint64, 60)
		user := func(i int) client.Request {
			return client.Request{Domain: "d", Attributes: []client.Attribute{client.Attr("user", fmt.Sprint(i))}}
		}
		ctx, stop := context.WithCancel(t.Context())
		var load sync.WaitGroup
		defer load.Wait()
		defer stop()
		for i := range clients {
			clients[i] = name.client(t)
			load.Go(func() {
				for time.Sleep(time.Duration(i+1) * 16 * time.Millisecond); ctx.Err() == nil; time.Sleep(time.Second) {
					if v, err := clients[i].Check(t.Context(), user(i)); err != nil || !v.Allowed {
						t.Errorf("client %d: allowed %t, error %v", i, v.Allowed, err)
					}
					allowed[i]++
				}
			})
		}
		wantSpread := func(when string) {
			counts := checksAt(t, cluster, func() { time.Sleep(time.Second) })
			t.Logf("%s, the nodes get %v of 60 checks", when, counts)
			if slices.Min(counts) < 9 {
				t.Errorf("%s, the nodes get %v of 60 checks, want at least 15 %% each", when, counts)
			}
		}
		wantSpread("at the start")

		for _, n := range cluster.Running() {
			cluster.Leave(n)
			time.Sleep(2 * time.Second)
			cluster.Restart(n)
			time.Sleep(3 * time.Second)
		}
		time.Sleep(20 * time.Second)
		wantSpread("after a rolling restart")

		cluster.Join("n4")
		name.set("127.0.1.1", "127.0.1.2", "127.0.1.3", "127.0.1.4")
		time.Sleep(41 * time.Second)
		wantSpread("with a fourth node")

		stop()
		load.Wait()
		for i, c := range clients {
			peek := user(i)
			peek.Peek = true
			if v, err := c.Check(t.Context(), peek); err != nil || v.Limit-v.Remaining != allowed[i] {
				t.Errorf("client %d: %d of %d remain, error %v; want %d hits", i, v.Remaining, v.Limit, err, allowed[i])
			}
		}
	})
}

func TestClientsDoNotMoveToANodeWithoutALease(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cluster, name := startNamedCluster(t)
		cluster.Kill(cluster.Nodes[1])
		cluster.Kill(cluster.Nodes[2])
		name.serve(t, "127.0.1.9")
		name.set("127.0.1.9")
		var clients []*client.Client
		for range 10 {
			clients = append(clients, name.client(t))
		}
		time.Sleep(time.Second)
		name.set("127.0.1.1", "127.0.1.9")
		time.Sleep(time.Minute)
		if err := cluster.Nodes[0].Ready(); err != nil {
			t.Fatalf("the node is not ready, so the test does not show that its lease matters: %v", err)
		}
		counts := checksAt(t, cluster, func() {
			for _, c := range clients {
				failuresDuring(t, c, time.Millisecond)
			}
		})
		if counts[0] > 0 {
			t.Errorf("the node without a lease gets %d checks, want 0", counts[0])
		}
	})
}

// usedBy returns the server that gets the next check of a client.
func usedBy(t *testing.T, c *client.Client, servers ...*server) *server {
	t.Helper()
	before := map[*server]int{}
	for _, s := range servers {
		before[s], _ = s.counts()
	}
	if failuresDuring(t, c, 50*time.Millisecond) > 0 {
		t.Fatal("a check got no verdict")
	}
	used := slices.DeleteFunc(slices.Clone(servers), func(s *server) bool { checks, _ := s.counts(); return checks == before[s] })
	if len(used) != 1 {
		t.Fatalf("%d servers get the checks, want 1", len(used))
	}
	return used[0]
}

func (s *server) setCheck(check func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.check = check
}

var errStopping = status.Error(codes.Unavailable, "stopping")

func TestClientReturnsOnlyToANodeThatIsReady(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var name changingName
		servers := []*server{name.serve(t, "127.0.1.1"), name.serve(t, "127.0.1.2")}
		name.set("127.0.1.1", "127.0.1.2")
		c := name.client(t)
		best := usedBy(t, c, servers...)
		best.unready.Store(true)
		best.setCheck(refuse(errStopping))
		failuresDuring(t, c, time.Millisecond)
		best.setCheck(allow)
		time.Sleep(time.Minute)
		if usedBy(t, c, servers...) == best {
			t.Error("the client has returned to a node that is not ready")
		}
		best.unready.Store(false)
		time.Sleep(10 * time.Second)
		if usedBy(t, c, servers...) != best {
			t.Error("the client has not returned within 10 s")
		}
	})
}

func TestClientReturnsLessOftenToANodeThatPassesOnlyProbes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var name changingName
		servers := []*server{name.serve(t, "127.0.1.1"), name.serve(t, "127.0.1.2")}
		name.set("127.0.1.1", "127.0.1.2")
		c := name.client(t)
		var refused atomic.Int64
		usedBy(t, c, servers...).setCheck(func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
			refused.Add(1)
			return nil, errStopping
		})
		var err error
		for range 600 {
			_, failure := c.Allow(t.Context(), "d")
			err = errors.Join(err, failure)
			time.Sleep(time.Second)
		}
		if err != nil || refused.Load() != 6 { // at 0, 20, 40, 80, 160 and 320 s
			t.Errorf("the node got %d checks in 10 minutes, error %v; want 6", refused.Load(), err)
		}
	})
}

func TestWrittenAddressesKeepTheirOrder(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var name changingName
		servers := []*server{name.serve(t, "127.0.1.1"), name.serve(t, "127.0.1.2"), startServer(t, allow)}
		name.set("127.0.1.1", "127.0.1.2")
		sidecar := servers[2]
		for range 10 {
			c := dialMembers(t, []string{sidecar.addr, "dns:///nodes:" + name.port}, client.WithLookUp(name.lookUp))
			time.Sleep(time.Minute)
			if usedBy(t, c, servers...) != sidecar {
				t.Fatal("the client does not use the address that is written first")
			}
			sidecar.setCheck(refuse(errStopping))
			failuresDuring(t, c, time.Millisecond)
			sidecar.setCheck(allow)
			next := usedBy(t, c, servers...)
			time.Sleep(time.Minute)
			if usedBy(t, c, servers...) != next {
				t.Fatal("the client has left the node that responded last")
			}
		}
	})
}
