package node_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Both clusters of TestMistakes have this document and so many keys of the same names.
const (
	hundredADay = "domain: shop\npolicies: [{name: p, key: [client], limits: [{algorithm: sliding_log, rate: 100/d}]}]\n"
	sharedKeys  = 40
)

// sharedHits is what each cluster charges each of those keys.
var sharedHits = [2]int{2, 5}

func peekShared(t *testing.T, via weirv1.LimiterClient, key int) (*weirv1.CheckResponse, error) {
	return via.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client", fmt.Sprint(key)), Peek: true})
}

// chargeShared has the owners count hits of each shared key. A starved machine may give a degraded denial or
// lose an answer, so each key is charged or refunded until its owner shows the count.
func chargeShared(t *testing.T, c *nodetest.Cluster, hits int) {
	t.Helper()
	via := c.Nodes[0].Limiter
	for key := range sharedKeys {
		settle := func() error {
			got, err := peekShared(t, via, key)
			if err != nil || got.GetDegraded() {
				return errors.Join(err, fmt.Errorf("key %d: %v", key, got))
			}
			missing := hits - (100 - int(got.GetRemaining()))
			if missing == 0 {
				return nil
			}
			_, err = via.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client", fmt.Sprint(key)), Hits: uint32(max(missing, -missing)), Refund: missing < 0})
			return errors.Join(err, fmt.Errorf("key %d lacked %d hits", key, missing))
		}
		_ = settle() // the first try only charges
		nodetest.Eventually(t, "the owner to count the hits", settle)
	}
}

// wantCounts waits for an answer that is not degraded for each shared key. It must show the hits of
// the node's own cluster. Nodes are killed while replicas fill, so some keys may be lost and half used.
func wantCounts(t *testing.T, via weirv1.LimiterClient, hits int) {
	t.Helper()
	keys := map[int]int{} // by hits used
	for key := range sharedKeys {
		nodetest.Eventually(t, "an answer that is not degraded", func() error {
			got, err := peekShared(t, via, key)
			if err != nil {
				return err
			}
			if got.GetDegraded() {
				return fmt.Errorf("key %d: %v", key, got)
			}
			keys[100-int(got.GetRemaining())]++
			return nil
		})
	}
	if keys[hits] == 0 || keys[hits]+keys[50] != sharedKeys {
		t.Errorf("keys by hits used: %v, want %d hits", keys, hits)
	}
}

// wantOwner fails unless every table has rows of a node, at the address of that very process.
func wantOwner(t *testing.T, c *nodetest.Cluster, owner *nodetest.Node) {
	t.Helper()
	for _, n := range c.Running() {
		table, err := n.Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
		if err != nil {
			t.Fatal(err)
		}
		rows := map[string]int{}
		for _, row := range table.GetRows() {
			if row.GetOwner() >= 0 {
				rows[table.GetMembers()[row.GetOwner()].GetPeerAddr()]++
			}
		}
		if rows[owner.Addresses().Peer] == 0 {
			t.Errorf("%s has rows at %v, none at %s", n.ID(), rows, owner.Addresses().Peer)
		}
	}
}

// keepPeerAddr gives a node a peer address that no other test takes after the node is killed.
func keepPeerAddr(t *testing.T) func(*node.Config) {
	return func(cfg *node.Config) { cfg.PeerAddr = freeaddr.Free(t) }
}

func lastEntry(t *testing.T, c *nodetest.Cluster) float64 {
	t.Helper()
	last, err := metric(c.Nodes[0], `weir_raft_index{entry="last"}`)
	if err != nil {
		t.Fatal(err)
	}
	return last
}

// A node goes on serving its cluster if all its seeds are foreign, and says so in /readyz. Other members
// find it at its old address.
func TestAllSeedsAreForeign(t *testing.T) {
	bubble.Subtest(t, "only voter", func(t *testing.T) {
		wantCold(t, &nodetest.Node{Node: allSeedsAreForeign(t, 1)}, 1024) // it owns all partitions, and has no snapshot
	})
	bubble.Subtest(t, "one of three", func(t *testing.T) { allSeedsAreForeign(t, 3) })
}

func allSeedsAreForeign(t *testing.T, size int) *node.Node {
	own := nodetest.Start(t, size, keepPeerAddr(t), func(cfg *node.Config) { cfg.NoLocalCopy = true }) // so it starts again without counts
	other := nodetest.Start(t, 1)
	own.Apply(own.Nodes[0], hundredADay)
	savedCluster(t, own)
	own.Kill(own.Nodes[0])
	cfg := nodetest.Config(t, "n1")
	cfg.DataDir, cfg.Join = own.Nodes[0].Config.DataDir, []string{other.Nodes[0].Addresses().Gossip}
	cfg.PeerAddr, cfg.GossipAddr = own.Nodes[0].Addresses().Peer, own.Nodes[0].Addresses().Gossip
	cfg.NoLocalCopy = true
	n := makeMistake(t, &cfg, true, "another cluster")
	nodetest.Eventually(t, "/readyz to name the seeds", func() error {
		r, err := http.Get("http://" + n.Addresses().HTTP + "/readyz")
		if err != nil {
			return err
		}
		defer func() { _ = r.Body.Close() }()
		page, err := io.ReadAll(r.Body)
		if r.StatusCode != http.StatusOK || !regexp.MustCompile("^ready, but .*--join").Match(page) {
			return fmt.Errorf("%s: %s", r.Status, page)
		}
		return err
	})
	return n
}

// The data directory of a cluster's only voter is started at another address, among the nodes of another cluster.
// The node leads, and yet serves nothing, at a second start too.
func TestDirectoryOfAnOnlyVoterIsRefused(t *testing.T) {
	bubble.Run(t, testDirectoryOfAnOnlyVoterIsRefused)
}

func testDirectoryOfAnOnlyVoterIsRefused(t *testing.T) {
	own, other := nodetest.Start(t, 1), nodetest.Start(t, 1)
	own.Apply(own.Nodes[0], hundredADay)
	own.Kill(own.Nodes[0])
	for range 2 {
		cfg := nodetest.Config(t, "n1")
		cfg.DataDir, cfg.Join = own.Nodes[0].Config.DataDir, []string{other.Nodes[0].Addresses().Gossip}
		n := makeMistake(t, &cfg, false, "the nodes that it meets to cluster")
		nodetest.Eventually(t, "the lease with which a leader lists itself", poll.True(func() bool {
			left, _ := metric(&nodetest.Node{Node: n}, "weir_lease_seconds")
			return left > 0 && left < 3.8 // it has had it for some steps
		}))
		if got, err := peekShared(t, weirv1.NewLimiterClient(nodetest.Dial(t, n.Addresses().GRPC)), 0); status.Code(err) != codes.Unavailable {
			t.Errorf("the node answers %v, %v; want UNAVAILABLE", got, err)
		}
		n.Kill()
	}
}

// startFresh starts n2 on an empty data directory, at the addresses of a node that is dead.
func startFresh(t *testing.T, dead *nodetest.Node, seeds ...*nodetest.Node) (*nodetest.Node, *lines) {
	t.Helper()
	cfg, log := nodetest.Config(t, "n2"), new(lines)
	cfg.DataDir, cfg.PeerAddr, cfg.GossipAddr = t.TempDir(), dead.Addresses().Peer, dead.Addresses().Gossip
	cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	for _, seed := range seeds {
		cfg.Join = append(cfg.Join, seed.Addresses().Gossip)
	}
	n, err := node.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
	return &nodetest.Node{Node: n, Config: cfg}, log
}

// awaitLine waits until a fresh node has logged a text. Its raft log must stay empty.
func awaitLine(t *testing.T, n *nodetest.Node, log *lines, text string) {
	t.Helper()
	nodetest.Eventually(t, "the node to log "+text, poll.True(func() bool {
		logged := strings.Contains(log.String(), text)
		if last, _ := metric(n, `weir_raft_index{entry="last"}`); last > 0 {
			t.Fatalf("the node has taken %v entries", last)
		}
		return logged
	}))
}

// savedCluster returns the id of a cluster once its first node has saved it.
func savedCluster(t *testing.T, c *nodetest.Cluster) string {
	t.Helper()
	nodetest.Eventually(t, "the cluster's id to be saved", func() error { // before the bundle is
		_, err := os.Stat(filepath.Join(c.Nodes[0].Config.DataDir, "last-good"))
		return err
	})
	return clusterOf(t, c.Nodes[0].Config.DataDir)
}

// A node with an emptied directory has seeds of two clusters. Both leaders have a voter of its id, and neither
// may write to its log.
func TestFreshNodeBetweenTwoClusters(t *testing.T) { bubble.Run(t, testFreshNodeBetweenTwoClusters) }

func testFreshNodeBetweenTwoClusters(t *testing.T) {
	a, b := nodetest.Start(t, 3, keepPeerAddr(t)), nodetest.Start(t, 3)
	a.Kill(a.Nodes[1])
	b.Kill(b.Nodes[1])
	n, log := startFresh(t, a.Nodes[1], a.Nodes[0], b.Nodes[0])
	awaitLine(t, n, log, "has not chosen to join")
	nodetest.Eventually(t, "/readyz to name both clusters", poll.True(func() bool {
		return strings.Contains(fmt.Sprint(n.Ready()), "nodes of several clusters respond")
	}))
}

// A fresh node gets the addresses of a dead node of another cluster, which dials them while the cluster of the
// node's seeds has no leader. The node waits for the cluster of its seeds.
func TestFreshNodeAtAnAddressOfAnotherCluster(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testFreshNodeAtAnAddressOfAnotherCluster)
}

func testFreshNodeAtAnAddressOfAnotherCluster(t *testing.T) {
	own, other := nodetest.Start(t, 3), nodetest.Start(t, 3, keepPeerAddr(t))
	ownID, otherID := savedCluster(t, own), savedCluster(t, other)
	own.Kill(own.Nodes[1])
	own.Kill(own.Nodes[2])
	// A survivor that still leads would admit the fresh node.
	nodetest.Eventually(t, "the survivor to stand for election", poll.True(func() bool {
		candidate, _ := metric(own.Nodes[0], `weir_raft_state{state="candidate"}`)
		return candidate == 1
	}))
	other.Kill(other.Nodes[1])
	n, log := startFresh(t, other.Nodes[1], own.Nodes[0])
	awaitLine(t, n, log, "cluster="+otherID) // gossip has found it
	own.Restart(own.Nodes[2])
	nodetest.Eventually(t, "the node to be ready", n.Ready)
	if want := `msg="this node belongs to a cluster".* cluster=` + ownID; !regexp.MustCompile(want).MatchString(log.String()) {
		t.Errorf("its log lacks %s", want)
	}
}

// A node with an emptied directory whose seeds are down joins the cluster that dials its address.
func TestFreshNodeWhoseSeedsAreDown(t *testing.T) { bubble.Run(t, testFreshNodeWhoseSeedsAreDown) }

func testFreshNodeWhoseSeedsAreDown(t *testing.T) {
	c := nodetest.Start(t, 3, keepPeerAddr(t))
	gone := c.Join("n4")
	c.Kill(gone)
	c.Kill(c.Nodes[1])
	n, _ := startFresh(t, c.Nodes[1], gone, c.Nodes[1]) // the second seed is the node itself
	nodetest.Eventually(t, "the node to be ready", n.Ready)
}
