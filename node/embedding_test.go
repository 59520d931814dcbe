package node_test

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestInvalidSeedDocumentFailsTheStart(t *testing.T) {
	const nested = "size([[[[[[1]]]]]]) > 0"
	for name, tt := range map[string]struct{ text, want string }{
		"a wrong unit":     {strings.Replace(threeADay, "3/day", "3/hx", 1), "SeedDocument:6:"},
		"an unknown field": {strings.Replace(threeADay, "key:", "keys:", 1), "SeedDocument:4:"},
		"only a comment":   {"# no policies\n", "the document is empty"},
		// A stored document may exceed this bound, but a cluster accepts no new one that does.
		"a deep condition": {threeADay + "    when: '" + nested + "'\n", "SeedDocument:7:"},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			cfg := nodetest.Config(t, "n1")
			cfg.SeedDocument = tt.text
			if err := node.Check(t.Context(), cfg); !errtest.Contains(err, tt.want) {
				t.Errorf("Check = %v, want an error with %q", err, tt.want)
			}
			n, err := node.Start(t.Context(), cfg)
			if err == nil {
				n.Kill()
			}
			if !errtest.Contains(err, tt.want) {
				t.Errorf("Start = %v, want an error with %q", err, tt.want)
			}
		})
	}
}

// described returns the descriptors of all collectors in a registry, including those that have no sample yet.
func described(r *prometheus.Registry) []string {
	descs := make(chan *prometheus.Desc, 1<<12)
	r.Describe(descs)
	close(descs)
	all := map[string]bool{}
	for d := range descs {
		all[d.String()] = true
	}
	return slices.Sorted(maps.Keys(all))
}

func wantMetrics(t *testing.T, r *prometheus.Registry, names ...string) {
	t.Helper()
	all := strings.Join(described(r), "\n")
	for _, name := range names {
		if !strings.Contains(all, strconv.Quote(name)) {
			t.Errorf("the registry lacks %s", name)
		}
	}
	if _, err := r.Gather(); err != nil {
		t.Errorf("Gather: %v", err)
	}
}

func TestNodeLeavesTheRegistryAsItWas(t *testing.T) {
	moreOfGo := prometheus.NewRegistry()
	moreOfGo.MustRegister(collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(collectors.MetricsScheduler)))
	for name, registry := range map[string]*prometheus.Registry{
		"empty":                prometheus.NewRegistry(),
		"default":              prometheus.DefaultRegisterer.(*prometheus.Registry),
		"another Go collector": moreOfGo,
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			cfg := nodetest.Config(t, "n1")
			cfg.Registry, cfg.Snapshot = registry, "file:"+t.TempDir()
			before := described(registry)
			unchangedAfter := func(step string) {
				t.Helper()
				if got := described(registry); !slices.Equal(got, before) {
					t.Fatalf("after %s the registry has %d metrics, want the %d from before", step, len(got), len(before))
				}
			}
			start := func() *node.Node {
				t.Helper()
				n, err := node.Start(t.Context(), cfg)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(n.Kill)
				nodetest.Eventually(t, "the node is ready", n.Ready)
				wantMetrics(t, registry, "go_goroutines", "weir_build_info", "weir_checks_total", "weir_http_panics_total")
				return n
			}

			if err := start().Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			unchangedAfter("Close")

			cancelled, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := node.Start(cancelled, cfg); !errtest.Contains(err, "canceled") {
				t.Fatalf("Start with a cancelled context = %v", err)
			}
			unchangedAfter("a failed start")

			start().Kill()
			unchangedAfter("Kill")
		})
	}
}

func TestSecondNodeCannotShareARegistry(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cfg := nodetest.Config(t, "other")
		cfg.Registry = nodetest.Start(t, 1).Nodes[0].Config.Registry
		before := described(cfg.Registry)
		if _, err := node.Start(t.Context(), cfg); !errtest.Contains(err, "give each running node its own registry") {
			t.Errorf("Start = %v, want an error about the registry", err)
		}
		if got := described(cfg.Registry); !slices.Equal(got, before) {
			t.Errorf("the registry has %d metrics, want the %d of the first node", len(got), len(before))
		}
	})
}

func TestMembersWithoutListenersForClients(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 3, func(cfg *node.Config) {
			switch cfg.NodeID {
			case "n2":
				cfg.HTTPAddr = ""
			case "n3":
				cfg.GRPCAddr, cfg.HTTPAddr, cfg.RESPAddr = "", "", ""
			}
		})
		c.Apply(c.Nodes[1], threeADay)
		members, err := c.Nodes[0].Members(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Nodes {
			at := slices.IndexFunc(members.GetMembers(), func(m *weirv1.Member) bool { return m.GetNodeId() == n.ID() })
			published, bound := members.GetMembers()[at], n.Addresses()
			if (bound.GRPC == "") != (n.Config.GRPCAddr == "") || (bound.HTTP == "") != (n.Config.HTTPAddr == "") {
				t.Errorf("%s has bound %+v", n.ID(), bound)
			}
			if published.GetGrpcAddr() != bound.GRPC || published.GetHttpAddr() != bound.HTTP {
				t.Errorf("%s publishes %v, want the addresses %+v", n.ID(), published, bound)
			}
			if got := n.Dashboard(); (got == "") != (bound.HTTP == "") {
				t.Errorf("%s has the dashboard %q and the HTTP address %q", n.ID(), got, bound.HTTP)
			}
		}

		wantAllowed := func(want bool) {
			t.Helper()
			for i := range 30 {
				if r := check(t, c.Nodes[i%2], "shop", "client", strconv.Itoa(i)); r.GetAllowed() != want || r.GetDegraded() {
					t.Fatalf("client %d gets %v, want an exact verdict with allowed = %v", i, r, want)
				}
			}
		}
		for range 3 {
			wantAllowed(true)
		}
		c.Leave(c.Nodes[2])
		wantAllowed(false)
	})
}

// A listener that is off needs no advertised host, and does not count as exposed.
func TestCheckAcceptsListenersThatAreOff(t *testing.T) {
	cfg := nodetest.Config(t, "n1")
	cfg.GRPCAddr, cfg.HTTPAddr = "", ""
	if err := node.Check(t.Context(), cfg); err != nil {
		t.Errorf("Check = %v", err)
	}
	cfg.PeerAddr, cfg.GossipAddr = "", ""
	for _, flag := range []string{"--peer-addr", "--gossip-addr"} {
		if err := cfg.Validate(); !errtest.Contains(err, flag) {
			t.Errorf("Validate = %v, want an error about %s", err, flag)
		}
	}
}
