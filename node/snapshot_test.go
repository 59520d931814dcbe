package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/local"
	"github.com/weir-io/weir/node/nodetest"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// replayed waits until nodes know what every key had used before they were started.
func replayed(t *testing.T, nodes []*nodetest.Node, clients, left int) {
	t.Helper()
	poll.Eventually(t, "counts to come back", func() error {
		for i := range clients {
			for _, path := range countedPaths {
				got, err := nodes[i%len(nodes)].Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client", fmt.Sprint(i), "path", path), Peek: true})
				if err != nil {
					return err
				}
				if got.GetRemaining() != uint64(left) || got.GetDegraded() {
					return fmt.Errorf("client %d has %d left of %s, want %d", i, got.GetRemaining(), path, left)
				}
			}
		}
		return nil
	})
}

// wantCold waits until a node owns so many partitions whose counts are lost.
func wantCold(t *testing.T, n *nodetest.Node, want float64) {
	t.Helper()
	poll.Eventually(t, fmt.Sprint(want, " cold partitions"), func() error {
		got, err := metric(n, `weir_cold_rows{state="half"}`)
		if err == nil && got != want {
			err = fmt.Errorf("there are %v", got)
		}
		return err
	})
}

// All nodes are killed at once and started again: keys have what they had left. Then the
// machines are lost as well, and a new one begins with the snapshot alone.
func TestSnapshotOutlivesTheCluster(t *testing.T) { bubble.Run(t, testSnapshotOutlivesTheCluster) }

func testSnapshotOutlivesTheCluster(t *testing.T) {
	place, clients := volume.InMemory(t), 10
	c, err := local.Start(t.Context(), local.Config{Nodes: 3, Dir: volume.InMemory(t), Change: func(cfg *node.Config) {
		cfg.Snapshot, cfg.BucketMemory, cfg.ForwardTimeout = "file:"+place, 64<<20, 2*time.Second
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	if _, err := c.Apply(t.Context(), c.Nodes[0], strings.ReplaceAll(tenADay, "key: [client]", "key: [client], cold_start: replay")); err != nil {
		t.Fatal(err)
	}
	keys := &counted{t: t, clients: clients, admitted: map[string]int{}}
	keys.ask(c.Nodes, 4)
	// A start prefers the local copies of owner and replica to the snapshot, so those must have the counts too.
	for _, gauge := range []string{"weir_replica_lag_seconds", "weir_local_copy_lag_seconds", "weir_snapshot_lag_seconds"} {
		caughtUp(t, c.Running(), gauge)
	}
	id := snapshotOf(t, place, clients*len(countedPaths))
	for _, n := range c.Running() {
		c.Kill(n)
	}
	for _, n := range c.Nodes[:3] {
		if _, err := c.StartAgain(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	replayed(t, c.Running(), clients, 6)
	for _, n := range c.Running() {
		c.Kill(n)
	}

	data, err := snapshot.State(t.Context(), file.Open(place), id)
	if err != nil {
		t.Fatal(err)
	}
	saved, err := state.Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	sum, err := snapshot.Examine(t.Context(), file.Open(place), id)
	if err != nil || len(sum.Refused) > 0 {
		t.Fatalf("%+v, %v", sum, err)
	}
	cfg := nodetest.Config(t, "new")
	cfg.Snapshot = "file:" + place
	if err := policystore.Restore(cfg.DataDir, "new", saved, sum.Epoch); err != nil {
		t.Fatal(err)
	}
	n, err := node.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
	fresh := []*nodetest.Node{{Node: n, Limiter: weirv1.NewLimiterClient(nodetest.Dial(t, n.Addresses().GRPC))}}
	replayed(t, fresh, clients, 6)
	wantCold(t, fresh[0], 0)
	keys.ask(fresh, 9)
	keys.expect("on a new machine", 10)
}

// snapshotOf waits until a place has a copy with so many buckets, and returns the cluster's id.
func snapshotOf(t *testing.T, place string, buckets int) (cluster string) {
	t.Helper()
	poll.Eventually(t, "the snapshot to be written", func() error {
		ids, err := snapshot.Clusters(t.Context(), file.Open(place))
		if err != nil || len(ids) != 1 {
			return fmt.Errorf("clusters %v, %w", ids, err)
		}
		cluster = ids[0]
		sum, err := snapshot.Examine(t.Context(), file.Open(place), cluster)
		if err == nil && sum.Buckets != buckets {
			err = fmt.Errorf("%+v", sum)
		}
		return err
	})
	return cluster
}
