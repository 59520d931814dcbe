package node_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const statelessSeed = "127.0.0.1:7946"

// statelessConfig returns the settings of a stateless node. The node "a" is the seed of all.
func statelessConfig(t *testing.T, id string) node.Config {
	cfg := nodetest.Config(t, id)
	cfg.Stateless, cfg.DataDir, cfg.Join, cfg.Registry = true, "", []string{statelessSeed}, prometheus.NewRegistry()
	if id == "a" {
		cfg.GossipAddr = statelessSeed
	}
	return cfg
}

func startAll(t *testing.T, configs ...node.Config) (nodes []*node.Node) {
	t.Helper()
	for _, cfg := range configs {
		n, err := node.Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Kill)
		nodes = append(nodes, n)
	}
	return nodes
}

func awaitVoters(t *testing.T, n *node.Node, want int) {
	t.Helper()
	nodetest.Eventually(t, fmt.Sprint(want, " voters"), func() error {
		list, err := n.Members(t.Context())
		if got := strings.Count(fmt.Sprint(list.GetMembers()), `"voter"`); err != nil || got != want {
			return fmt.Errorf("%d voters, error %w", got, err)
		}
		return n.Ready()
	})
}

func remainingAt(t *testing.T, n *node.Node) (uint64, error) {
	got, err := weirv1.NewLimiterClient(nodetest.Dial(t, n.Addresses().GRPC)).Check(t.Context(), &weirv1.CheckRequest{Domain: "shop"})
	if err == nil && got.GetPolicy() != "all" {
		t.Errorf("a verdict without the policy: %v", got)
	}
	return got.GetRemaining(), err
}

func counterSum(t *testing.T, r *prometheus.Registry, name string) (sum float64) {
	t.Helper()
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, series := range family.GetMetric() {
			if family.GetName() == name {
				sum += series.GetCounter().GetValue()
			}
		}
	}
	return sum
}

func TestStatelessNodeStartsOver(t *testing.T) { bubble.Run(t, testStatelessNodeStartsOver) }

func testStatelessNodeStartsOver(t *testing.T) {
	dir, keys := t.TempDir(), writeGossipKeys(t, filepath.Join(t.TempDir(), "keys"), keyring.New())
	writeShop(t, dir, daily("shop", 100))
	configs := []node.Config{statelessConfig(t, "a"), statelessConfig(t, "b"), statelessConfig(t, "c")}
	for i := range configs {
		configs[i].Policies, configs[i].GossipKeys = dir, keys
	}
	nodes := startAll(t, configs...)
	last, metrics := nodes[2], configs[2].Registry
	awaitVoters(t, last, 3)
	if _, err := weirv1.NewAdminClient(nodetest.Dial(t, last.Addresses().GRPC)).RotateGossipKeys(t.Context(), &weirv1.RotateGossipKeysRequest{}); err != nil {
		t.Fatalf("rotate the keys: %v", err)
	}
	for i, n := range nodes {
		if got, err := remainingAt(t, n); got != uint64(99-i) {
			t.Fatalf("%d remain at %s, %v; want %d", got, n.ID(), err, 99-i)
		}
	}
	addresses, checks := last.Addresses(), counterSum(t, metrics, "weir_checks_total")

	writeShop(t, dir, "domain: shop\npolicies: [{name: all, limits: [{rate: 5/fortnight}]}]\n")
	writeGossipKeys(t, keys)
	nodes[0].Kill()
	nodes[1].Kill()
	for counterSum(t, metrics, "weir_start_overs_total") == 0 {
		if time.Sleep(time.Second / 10); time.Since(bubble.Start) > 2*time.Minute {
			t.Fatal("the node has not started over")
		}
	}
	nodetest.Eventually(t, "a verdict by the last valid files", func() error {
		got, err := remainingAt(t, last)
		if err == nil && got != 99 {
			t.Errorf("%d remain, want 99", got)
		}
		return err
	})
	if got := last.Addresses(); got != addresses {
		t.Errorf("the addresses are %v, want %v", got, addresses)
	}
	if got := counterSum(t, metrics, "weir_checks_total"); checks == 0 || got != checks+1 {
		t.Errorf("weir_checks_total is %v after one more check, and was %v", got, checks)
	}
	found, err := weirv1.NewDoctorClient(nodetest.Dial(t, addresses.GRPC)).Diagnose(t.Context(), &weirv1.DiagnoseRequest{})
	if notes := fmt.Sprint(found.GetNotes()); !strings.Contains(notes, "has started over") {
		t.Errorf("the doctor notes %s, %v", notes, err)
	}
}

func TestStatelessNodeStaysApart(t *testing.T) {
	for name, change := range map[string]func(t *testing.T, seed, other *node.Config){
		"from a seed with a disk": func(t *testing.T, seed, _ *node.Config) {
			seed.Stateless, seed.DataDir, seed.Join = false, nodetest.Config(t, "a").DataDir, nil
		},
		"as the seed of a node with a disk": func(t *testing.T, _, other *node.Config) {
			other.Stateless, other.DataDir, other.BootstrapExpect = false, nodetest.Config(t, "b").DataDir, 1
		},
		"from a seed with other keys": func(t *testing.T, seed, other *node.Config) {
			seed.GossipKeys = writeGossipKeys(t, filepath.Join(t.TempDir(), "keys"), keyring.New())
			other.GossipKeys = writeGossipKeys(t, filepath.Join(t.TempDir(), "keys"), keyring.New())
		},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			seed, other := statelessConfig(t, "a"), statelessConfig(t, "b")
			change(t, &seed, &other)
			nodes := startAll(t, seed, other)
			time.Sleep(20 * time.Second) // a merge would have happened
			for _, n := range nodes {
				if list, err := n.Members(t.Context()); len(list.GetMembers()) > 1 {
					t.Errorf("%s has the members %v, %v", n.ID(), list.GetMembers(), err)
				}
			}
			awaitVoters(t, nodes[0], 1)
		})
	}
}

func TestStatelessSettings(t *testing.T) {
	const exposed = "192.0.2.1:7000"
	withOpenID := func(c *node.Config) {
		c.GRPCAddr, c.GossipKeys, c.OIDCIssuer, c.OIDCAudience = exposed, "keys", "https://login.example.com", "weir"
	}
	for i, tt := range []struct {
		change func(*node.Config)
		want   string // "" if the settings are valid
	}{
		{func(*node.Config) {}, ""},
		{func(c *node.Config) { c.DataDir = "data" }, "--data-dir: a stateless cluster keeps nothing on disk"},
		{func(c *node.Config) { c.Snapshot = "file:copies" }, "--snapshot: a stateless cluster cannot keep snapshots"},
		{func(c *node.Config) { c.AuditFile = "audit.jsonl" }, "--audit-file: a stateless cluster cannot keep an audit log"},
		{func(c *node.Config) { c.RegionAddr = ":7073" }, "--region-addr: a stateless cluster cannot keep regions"},
		{func(c *node.Config) { c.BootstrapExpect = 3 }, "--bootstrap-expect: a stateless cluster is founded by"},
		{func(c *node.Config) { c.Auth = "on" }, "--auth: a stateless cluster cannot keep principals"},
		{func(c *node.Config) { c.PeerAddr = exposed }, "needs --gossip-keys"},
		{func(c *node.Config) { c.PeerAddr, c.Insecure = exposed, true }, ""},
		{func(c *node.Config) { c.PeerAddr, c.GossipAddr, c.GossipKeys = exposed, ":7946", "keys" }, ""},
		{func(c *node.Config) { c.HTTPAddr, c.GossipKeys = exposed, "keys" }, "needs --public-cert"},
		{func(c *node.Config) { c.HTTPAddr, c.Insecure = exposed, true }, ""},
		{withOpenID, "needs --public-cert"},
		{func(c *node.Config) { withOpenID(c); c.PublicCert, c.PublicKey = "crt", "key" }, ""},
		{func(c *node.Config) { withOpenID(c); c.PublicCert, c.PublicKey, c.Auth = "crt", "key", "off" }, "with auth on"},
		{func(c *node.Config) {
			c.HTTPAddr, c.GossipKeys, c.PublicCert, c.PublicKey = exposed, "keys", "crt", "key"
		}, "--oidc-issuer"},
	} {
		cfg := node.Default()
		cfg.Stateless = true
		tt.change(&cfg)
		if err := cfg.Validate(); (tt.want == "" && err != nil) || (tt.want != "" && !errtest.Contains(err, tt.want)) {
			t.Errorf("row %d: Validate = %v, want %q", i, err, tt.want)
		}
	}
}
