//go:build slow

package drill

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/storage/snapshot/snapshottest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// limits allow 20 hits by each algorithm. None comes back while a drill runs.
var limits = []string{
	"fixed_window, rate: 20/366d", "sliding_window, rate: 20/366d", "sliding_log, rate: 20/d",
	"token_bucket, rate: 20/d", "leaky_bucket, rate: 20/d", "concurrency, permits: 20, ttl: 1h",
}

// shop has a policy for each limit and for the cold starts replay and half.
func shop() string {
	var b strings.Builder
	b.WriteString("domain: shop\npolicies:\n")
	for i, limit := range limits {
		for _, cold := range []string{"replay", "half"} {
			fmt.Fprintf(&b, "  - {name: %[1]s%[2]d, match: {kind: %[1]s%[2]d}, key: [client], cold_start: %[1]s, limits: [{algorithm: %[3]s}]}\n", cold, i, limit)
		}
	}
	return b.String()
}

// A group is groupKeys keys, as many for each limit.
type group struct{ cold, name string }

const groupKeys = 300

var (
	usedReplay, usedHalf     = group{"replay", "used"}, group{"half", "used"}
	unusedReplay, unusedHalf = group{"replay", "unused"}, group{"half", "unused"}
)

// batch returns a check of every key of a group.
func (g group) batch(peek bool) *weirv1.CheckBatchRequest {
	batch := &weirv1.CheckBatchRequest{}
	for k := range groupKeys {
		batch.Requests = append(batch.Requests, &weirv1.CheckRequest{Domain: "shop", Peek: peek, Attributes: []*weirv1.Attribute{
			{Key: "kind", Value: fmt.Sprint(g.cold, k%len(limits))}, {Key: "client", Value: fmt.Sprint(g.name, k)},
		}})
	}
	return batch
}

// ask checks every key of a group once.
func (g group) ask(n *node, peek bool) []*weirv1.CheckResponse {
	r, err := n.CheckBatch(n.t.Context(), g.batch(peek))
	must(n.t, err)
	return r.GetResponses()
}

// has waits until the owners say that every key of a group has so many hits left.
func (g group) has(n *node, left uint64) {
	n.t.Helper()
	poll.Eventually(n.t, fmt.Sprintf("%v to have %d left", g, left), func() error {
		for k, r := range g.ask(n, true) {
			if r.GetRemaining() != left || r.GetDegraded() && r.GetDegradedReason() != weirv1.DegradedReason_DEGRADED_REASON_COLD {
				return fmt.Errorf("key %d: %v", k, r)
			}
		}
		return nil
	})
}

// use takes hits of the used groups. Drills do not use 10: a loss of all counts leaves as many.
func use(n *node, hits int) {
	for range hits {
		usedReplay.ask(n, false)
		usedHalf.ask(n, false)
	}
}

// remembers waits until a cluster has replayed its snapshot.
func remembers(n *node, left uint64) {
	n.t.Helper()
	usedReplay.has(n, left)
	usedHalf.has(n, left)
	unusedReplay.has(n, 20)
	unusedHalf.has(n, 10)
}

// Three nodes are killed at once, then stopped at once, then replaced by three new machines.
func TestTotalStop(t *testing.T) {
	needBinary(t)
	t.Run("file", func(t *testing.T) { totalStop(t, "file:"+volume.InMemory(t)) })
	t.Run("redis", func(t *testing.T) { totalStop(t, "redis://"+snapshottest.StartRedis(t).Addr) })
	t.Run("no snapshot", func(t *testing.T) {
		nodes := newCluster(t, 3, "--bootstrap-expect", "3", "--no-local-copy")
		start(nodes...)
		sharing(nodes...)
		nodes[0].applied(shop())
		usedReplay.has(nodes[0], 20)
		use(nodes[0], 12)
		process.Stop(syscall.SIGKILL, nodes...)
		start(nodes...)
		for _, g := range []group{usedReplay, usedHalf, unusedReplay, unusedHalf} {
			g.has(nodes[0], 10)
		}
	})
}

func totalStop(t *testing.T, place string) {
	nodes := newCluster(t, 3, "--bootstrap-expect", "3", "--no-local-copy", "--snapshot", place)
	start(nodes...)
	sharing(nodes...)
	nodes[0].applied(shop())
	usedReplay.has(nodes[0], 20)
	use(nodes[0], 12)
	copied(nodes...)

	process.Stop(syscall.SIGKILL, nodes...)
	began := time.Now()
	start(nodes...)
	remembers(nodes[0], 8)
	t.Logf("the counts are back %v after the start", time.Since(began))

	sharing(nodes...)
	use(nodes[0], 1)
	process.Stop(syscall.SIGTERM, nodes...)
	start(nodes...)
	remembers(nodes[0], 7)

	backup := "file:" + volume.InMemory(t)
	_, err := weir(t, "snapshot", "save", "--from", place, "--to", backup)
	must(t, err)
	process.Stop(syscall.SIGKILL, nodes...)
	nodes = newCluster(t, 3, "--no-local-copy", "--snapshot", backup)
	nodes[0].ID, nodes[1].ID = "a", "b" // the third has the name of an old one
	_, err = weir(t, "snapshot", "restore", "--from", backup, "--data-dir", nodes[0].Dir, "--node-id", "a")
	must(t, err)
	start(nodes...)
	sharing(nodes...)
	remembers(nodes[0], 7)
}

// Clients ask until the last node is gone. Every hit that an owner admitted comes back, also those of checks
// that peers forwarded to a node as it stopped.
func TestTotalStopUnderLoad(t *testing.T) {
	needBinary(t)
	const limit = 1_000_000
	nodes := newCluster(t, 3, "--bootstrap-expect", "3", "--no-local-copy", "--snapshot", "file:"+volume.InMemory(t))
	start(nodes...)
	sharing(nodes...)
	// In another mode, hits on rights would be added to the counts and could hide a loss.
	nodes[0].applied(fmt.Sprintf(`domain: shop
policies:
  - {name: all, key: [client], cold_start: replay, partition_mode: strict, fail_mode: closed, limits: [{algorithm: fixed_window, rate: %d/366d}]}
`, limit))
	for _, n := range nodes {
		usedReplay.has(n, limit)
	}

	var admitted [groupKeys]atomic.Uint64
	var clients sync.WaitGroup
	for _, n := range nodes {
		clients.Go(func() {
			for batch := usedReplay.batch(false); ; {
				answer, err := n.CheckBatch(t.Context(), batch)
				if err != nil {
					return // the node has stopped
				}
				for k, r := range answer.GetResponses() {
					if r.GetAllowed() && !r.GetDegraded() {
						admitted[k].Add(1)
					}
				}
			}
		})
	}
	poll.Eventually(t, "hits to be admitted", poll.True(func() bool { return admitted[0].Load() > 100 }))
	process.Stop(syscall.SIGTERM, nodes...)
	clients.Wait()

	start(nodes...)
	poll.Eventually(t, "all hits to come back", func() error {
		for k, r := range usedReplay.ask(nodes[0], true) {
			// A key that is not replayed yet has used half.
			if used := limit - r.GetRemaining(); used < admitted[k].Load() || used >= limit/2 || r.GetDegraded() {
				return fmt.Errorf("key %d was admitted %d times: %v", k, admitted[k].Load(), r)
			}
		}
		return nil
	})
}

// A node starts and stops while Redis is down, and a Redis that comes back empty makes no key fresh.
func TestRedisIsDown(t *testing.T) {
	needBinary(t)
	server := snapshottest.StartRedis(t)
	place := "redis://" + server.Addr
	n := newCluster(t, 1, "--no-local-copy", "--snapshot", place)[0]
	server.Kill()
	start(n)
	n.applied(shop())
	usedReplay.has(n, 20)
	use(n, 12)
	must(t, n.Signal(syscall.SIGTERM))
	n.exits("not saved in the snapshot")

	start(n)
	usedReplay.has(n, 10)
	use(n, 1)
	server.Start(t)
	for range 2 {
		server.Do(t, "FLUSHALL")
		poll.Eventually(t, "the snapshot to be whole", func() error { return whole(t, place) })
	}
	if out, err := weir(t, "cluster", "members", "--addr", n.GRPC); !strings.Contains(out, "snapshot") {
		t.Errorf("the members do not show the lag: %s%v", out, err)
	}
	process.Stop(syscall.SIGKILL, n)
	start(n)
	usedReplay.has(n, 9)
	unusedReplay.has(n, 10)
}

// whole returns an error unless a place has the policies and every partition.
func whole(t testing.TB, place string) error {
	out, err := weir(t, "snapshot", "verify", "--from", place)
	if err == nil && !strings.Contains(out, "1024 of 1024") {
		return fmt.Errorf("partitions are missing: %s", out)
	}
	return err
}
