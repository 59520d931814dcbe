package client_test

import (
	"bufio"
	"bytes"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/reallog"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

const ownerPolicies = `domain: site
policies:
  - {name: wide, match: {path: /wide/**}, key: [user], limits: [{algorithm: token_bucket, rate: 1/d, burst: 1000}]}
  - {name: pair, match: {path: /pair/**}, key: [user, host], limits: [{algorithm: token_bucket, rate: 1000000/s}]}
  - {name: all, match: {path: /all/**}, key: [], limits: [{algorithm: token_bucket, rate: 1000000/s}]}
  - {name: narrow, match: {path: /narrow/**}, key: [user], limits: [{algorithm: token_bucket, rate: 10/s}]}
`

// ownerUsers is so many that each of three nodes owns the key of one.
const ownerUsers = 60

// An ownerStage is three nodes, and a client that asks the owners of keys.
type ownerStage struct {
	*nodetest.Cluster
	t      *testing.T
	addrs  []string
	client *client.Client
}

func startOwners(t *testing.T) *ownerStage {
	s := &ownerStage{t: t}
	s.Cluster = nodetest.Start(t, 3, func(cfg *node.Config) { cfg.Registry, cfg.InlineLimits = prometheus.NewRegistry(), true })
	s.Apply(s.Nodes[0], ownerPolicies)
	time.Sleep(3 * time.Second) // until then, a node cannot rule out that another one has counted a first attempt
	for _, n := range s.Nodes {
		s.addrs = append(s.addrs, n.Addresses().GRPC)
	}
	s.client = dialWith(t, s.addrs, client.WithAskOwner(), client.WithTimeout(50*time.Millisecond))
	return s
}

// under returns the requests of users for a policy. No two of them have the same path.
func under(policy string) func(user int) client.Request {
	var serial atomic.Int64
	return func(user int) client.Request {
		return client.Request{Domain: "site", Attributes: []client.Attribute{
			client.Attr("user", fmt.Sprint(policy, user)), client.Attr("path", fmt.Sprint("/", policy, "/", serial.Add(1))),
			client.Attr("absent", ""), client.Attr("host", "example.com"),
		}}
	}
}

// calls returns how many calls some nodes have decided by a path, which is local or forwarded.
func (s *ownerStage) calls(path string, nodes ...*nodetest.Node) (calls uint64) {
	for _, n := range nodes {
		families, err := n.Config.Registry.Gather()
		if err != nil {
			s.t.Fatal(err)
		}
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if family.GetName() == "weir_check_duration_seconds" && m.GetLabel()[0].GetValue() == path {
					calls += m.GetHistogram().GetSampleCount()
				}
			}
		}
	}
	return calls
}

// round makes a check for each user, which must be allowed exactly. It returns how many were forwarded, and how many were slow.
func (s *ownerStage) round(request func(int) client.Request) (forwarded, slow uint64) {
	s.t.Helper()
	before := s.calls("forwarded", s.Nodes...)
	for user := range ownerUsers {
		began := time.Now()
		if v, err := s.client.Check(s.t.Context(), request(user)); err != nil || v.Reason != client.OK || v.Degraded {
			s.t.Fatalf("user %d: got %+v, %v; want an exact allow", user, v, err)
		}
		if time.Since(began) > 10*time.Millisecond {
			slow++
		}
	}
	return s.calls("forwarded", s.Nodes...) - before, slow
}

// learn makes three rounds: for the hints, for the nodes' ids, and to see that no check is forwarded any more.
func (s *ownerStage) learn(request func(int) client.Request) {
	s.t.Helper()
	s.round(request)
	s.round(request)
	if forwarded, _ := s.round(request); forwarded > 0 {
		s.t.Fatalf("%d checks like %+v were forwarded, want none", forwarded, request(0))
	}
}

// faultAt returns a fault for the traffic to an address.
func faultAt(addr string, f memnet.Fault) memnet.Fault {
	f.Port = netip.MustParseAddrPort(addr).Port()
	return f
}

func TestChecksGoToTheirOwners(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := startOwners(t)
		for _, policy := range []string{"wide", "pair", "all", "wide"} {
			s.learn(under(policy))
		}
		s.learn(func(user int) client.Request {
			limit := client.Limit{Name: "own", Key: []byte{byte(user)}, Algorithm: "token_bucket", Count: 100, Period: time.Second}
			return client.Request{Domain: "site", Limit: &limit}
		})

		before := s.calls("local", s.Nodes[1:]...)
		for user := range ownerUsers {
			if _, err := s.client.Reserve(t.Context(), under("wide")(user)); err != nil {
				t.Fatal(err)
			}
		}
		if got := s.calls("local", s.Nodes[1:]...) - before; got > 0 {
			t.Errorf("%d reservations followed a hint, want none", got)
		}

		s.client = dialWith(t, s.addrs[:2], client.WithAskOwner())
		before = s.calls("local", s.Nodes[2])
		for range 3 {
			s.round(under("wide"))
		}
		if got := s.calls("local", s.Nodes[2]) - before; got > 0 {
			t.Errorf("a node that the client was not given got %d calls", got)
		}
	})
}

func TestAFloodStaysAwayFromItsOwner(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, func(t *testing.T) {
		s, request := startOwners(t), under("narrow")
		s.learn(request)
		flood := func(rounds int) {
			for range rounds {
				for user := range 20 {
					if _, err := s.client.Check(t.Context(), request(user)); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		flood(20)
		before := s.calls("local", s.Nodes[1:]...)
		flood(250) // about 3 s, in which each key is allowed 30 times
		if got := s.calls("local", s.Nodes[1:]...) - before; got > 0 {
			t.Errorf("the owners got %d checks of the flood, want none", got)
		}
		time.Sleep(2 * time.Second)
		s.learn(request)
	})
}

func TestAnOwnerThatOnlyTheClientCannotReach(t *testing.T) {
	slow.Only(t)
	for name, fault := range map[string]memnet.Fault{
		"no packets": {Drop: true}, "no answers": {Drop: true, Direction: memnet.Responses}, "slow": {Delay: 40 * time.Millisecond},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s, request := startOwners(t), under("wide")
			s.learn(request)
			mend := bubble.Network().Add(faultAt(s.addrs[1], fault))
			if _, slow := s.round(request); slow != 1 {
				t.Errorf("%d checks waited for the owner, want 1", slow)
			}
			time.Sleep(time.Second)
			if _, slow := s.round(request); slow > 0 {
				t.Errorf("%d checks waited for the owner before it answered a probe", slow)
			}
			mend()
			time.Sleep(time.Second)
			s.learn(request)
			for user := range ownerUsers {
				if v, err := s.client.Check(t.Context(), request(user)); err != nil || v.Limit-v.Remaining != 9 {
					t.Errorf("user %d: 9 checks took %d hits, error %v", user, v.Limit-v.Remaining, err)
				}
			}
		})
	}
}

// The other nodes need up to 750 ms to notice a frozen owner. Until then, checks with short deadlines fail at any node.
func TestHintsDoNotProlongTheLossOfAFrozenOwner(t *testing.T) {
	const short, noticed = 50 * time.Millisecond, 750 * time.Millisecond
	for timeout, mayFailFor := range map[time.Duration]time.Duration{short: noticed, client.DefaultTimeout: 0} {
		bubble.Subtest(t, timeout.String(), func(t *testing.T) {
			s, request := startOwners(t), under("wide")
			s.client = dialWith(t, s.addrs, client.WithAskOwner(), client.WithTimeout(timeout))
			s.learn(request)
			frozen, drop := s.Nodes[2].Addresses(), memnet.Fault{Drop: true}
			defer bubble.Network().Add(faultAt(frozen.GRPC, drop), faultAt(frozen.Peer, drop), faultAt(frozen.Gossip, drop))()
			var checks sync.WaitGroup
			defer checks.Wait()
			for n, began := 0, time.Now(); n < 500; n++ {
				after := time.Since(began)
				checks.Go(func() {
					if _, err := s.client.Check(t.Context(), request(n%ownerUsers)); err != nil && after >= mayFailFor {
						t.Errorf("a check %v after the freeze: %v", after, err)
					}
				})
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
}

func TestHintsFollowNodesThatSwapAddresses(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, func(t *testing.T) {
		s, request := startOwners(t), under("wide")
		s.learn(request)
		second, third := s.Nodes[1], s.Nodes[2]
		s.Leave(second)
		s.Leave(third)
		for i, n := range []*nodetest.Node{third, second} {
			n.Config.GRPCAddr, n.Config.Registry = s.addrs[1+i], prometheus.NewRegistry()
			s.StartAgain(n)
		}
		s.WaitReady()
		time.Sleep(10 * time.Second) // the partitions move back
		s.learn(request)
	})
}

func TestAskOwnerWithoutHints(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var lines bytes.Buffer
		defer log.SetOutput(log.Writer())
		log.SetOutput(&lines) // the default of slog writes there
		older := []string{startServer(t, allow).addr, startServer(t, allow).addr}
		for _, addrs := range [][]string{older, older[:1]} {
			c := dialWith(t, addrs, client.WithAskOwner())
			for range 3 {
				if allowed, err := c.Allow(t.Context(), "site"); !allowed {
					t.Errorf("%d nodes: not allowed, error %v", len(addrs), err)
				}
			}
			if got, want := strings.Count(lines.String(), "has no effect"), 2-len(addrs); got != want {
				t.Errorf("%d nodes: %d warnings, want %d", len(addrs), got, want)
			}
		}
		_, err := client.New(older, client.WithAskOwner(), client.WithGRPC(grpc.WithUserAgent("shop")))
		if err == nil || !strings.Contains(err.Error(), "add WithSharedFrames") {
			t.Errorf("with unary checks: got %v, want the advice to add WithSharedFrames", err)
		}
	})
}

func TestFewChecksOfRealTrafficAreForwarded(t *testing.T) {
	lines := bufio.NewScanner(reallog.Open(t))
	bubble.Run(t, func(t *testing.T) {
		s := startOwners(t)
		s.Apply(s.Nodes[0], "domain: site\npolicies: [{name: p, key: [client_ip], limits: [{algorithm: token_bucket, rate: 100000/s}]}]")
		limited := client.Middleware(s.client, client.HTTPRequest("site", client.FromHTTP(nil)), client.MiddlewareOptions{})
		handler, requests := limited(http.NotFoundHandler()), 0
		for ; lines.Scan(); requests++ {
			words := strings.Fields(lines.Text())
			r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
			r.RemoteAddr, r.URL.Path = net.JoinHostPort(words[0], "1"), words[6]
			handler.ServeHTTP(w, r)
			if w.Header().Get("RateLimit") == "" {
				t.Fatalf("line %d was not counted: status %d", requests+1, w.Code)
			}
		}
		share := float64(s.calls("forwarded", s.Nodes...)) / float64(requests)
		t.Logf("%.3f of %d checks were forwarded", share, requests)
		if share > 0.25 || lines.Err() != nil {
			t.Errorf("want at most 0.25; error %v", lines.Err())
		}
	})
}
