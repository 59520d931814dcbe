//go:build slow

package drill

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/internal/storage/snapshot/redis"
	"github.com/weir-io/weir/internal/storage/snapshot/snapshottest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// lasting admits every check, and forgets no key while a benchmark runs.
const lasting = "domain: bench\npolicies: [{name: a, key: [key], cold_start: replay, limits: [{algorithm: fixed_window, rate: 1_000_000_000/366d}]}]\n"

// batchesOf returns keys in batches, which are encoded already: the client shares its cores with the node.
func batchesOf(b *testing.B, keys, size int) (batches []*weirv1.CheckBatchRequest) {
	for some := range slices.Chunk(rand.Perm(keys), size) {
		batch := &weirv1.CheckBatchRequest{}
		for _, k := range some {
			batch.Requests = append(batch.Requests, &weirv1.CheckRequest{Domain: "bench", Attributes: []*weirv1.Attribute{{Key: "key", Value: fmt.Sprint(k)}}})
		}
		encoded, err := proto.Marshal(batch)
		must(b, err)
		batch.Reset()
		batch.ProtoReflect().SetUnknown(encoded)
		batches = append(batches, batch)
	}
	return batches
}

// loaded starts a node that has every key, and keeps no local copy of them.
func loaded(b *testing.B, batches []*weirv1.CheckBatchRequest, args ...string) *node {
	return load(b, batches, newCluster(b, 1, append(args, "--no-local-copy")...)[0])
}

// load starts a node and gives it every key.
func load(b *testing.B, batches []*weirv1.CheckBatchRequest, n *node) *node {
	start(n)
	n.applied(lasting)
	for _, batch := range batches {
		_, err := n.CheckBatch(b.Context(), batch)
		must(b, err)
	}
	return n
}

// saturate sends random batches from four clients for a while, and returns how long each took.
func saturate(n *node, batches []*weirv1.CheckBatchRequest, d time.Duration) []time.Duration {
	var times [4][]time.Duration
	var wg sync.WaitGroup
	end := time.Now().Add(d)
	for i := range times {
		wg.Go(func() {
			for sent := time.Now(); sent.Before(end); sent = time.Now() {
				if _, err := n.CheckBatch(n.t.Context(), batches[rand.IntN(len(batches))]); err != nil {
					n.t.Error(err)
					return
				}
				times[i] = append(times[i], time.Since(sent))
			}
		})
	}
	wg.Wait()
	return slices.Concat(times[:]...)
}

// inTurns saturates two nodes in turns, and reports the first one's throughput and p99 as parts of the
// second one's. The node that is not asked is paused, so that its copying takes no time from the other.
// Its clock runs on, which makes it copy more often for its work than it would. To keep that small, the
// first node has weight turns in a row. All turns are equally long, since each ends with calls in flight.
func inTurns(b *testing.B, nodes [2]*node, weight int, batches []*weirv1.CheckBatchRequest) (calls int) {
	const turn = 47 * time.Millisecond // short, so that both nodes meet the same noise
	turns := [2]int{weight, 1}
	var took [2]time.Duration
	var times [2][]time.Duration
	for b.Loop() {
		for i, n := range nodes {
			must(b, nodes[1-i].Signal(syscall.SIGSTOP))
			began := time.Now()
			for range turns[i] {
				times[i] = append(times[i], saturate(n, batches, turn)...)
			}
			took[i] += time.Since(began)
			must(b, nodes[1-i].Signal(syscall.SIGCONT))
		}
	}
	p99 := func(all []time.Duration) float64 {
		slices.Sort(all)
		return all[len(all)*99/100].Seconds()
	}
	rate := func(i int) float64 { return float64(len(times[i])) / took[i].Seconds() }
	b.ReportMetric(rate(0)/rate(1), "throughput-ratio")
	b.ReportMetric(p99(times[0])/p99(times[1]), "p99-ratio")
	return len(times[0])
}

// BenchmarkSnapshotCost compares a node that writes snapshots with one that writes none, and times the
// replay after a restart.
func BenchmarkSnapshotCost(b *testing.B) {
	needBinary(b)
	for _, keys := range []int{10_000, 1_000_000} {
		b.Run(fmt.Sprint("none/", keys), func(b *testing.B) { // shows the error of the method
			batches := batchesOf(b, keys, costBatch)
			inTurns(b, [2]*node{loaded(b, batches), loaded(b, batches)}, costWeight, batches)
		})
		b.Run(fmt.Sprint("local/", keys), func(b *testing.B) { localCopyCost(b, keys) })
		b.Run(fmt.Sprint("file/", keys), func(b *testing.B) { snapshotCost(b, "file:"+b.TempDir(), keys, func() {}) })
		b.Run(fmt.Sprint("redis/", keys), func(b *testing.B) {
			server := snapshottest.StartRedis(b)
			snapshotCost(b, "redis://"+server.Addr, keys, func() { b.ReportMetric(server.Memory(b)/1e6, "MB-in-Redis") })
		})
	}
}

const costBatch, costWeight = 1000, 3

// localCopyCost compares a node that keeps its counts on a disk with one that does not, and times its restart.
func localCopyCost(b *testing.B, keys int) {
	batches, with := batchesOf(b, keys, costBatch), newCluster(b, 1)[0]
	with.Args[slices.Index(with.Args, with.Dir)] = b.TempDir()
	without := loaded(b, batches)
	copiedLocally(load(b, batches, with))
	inTurns(b, [2]*node{with, without}, costWeight, batches)
	b.ReportMetric(with.metric("weir_local_copy_bytes")/1e6, "MB-on-disk")

	process.Stop(syscall.SIGKILL, without)
	began := time.Now()
	process.Stop(syscall.SIGTERM, with)
	b.ReportMetric(time.Since(began).Seconds(), "s-stop")
	began = time.Now()
	start(with)
	b.ReportMetric(time.Since(began).Seconds(), "s-start")
}

func snapshotCost(b *testing.B, place string, keys int, measured func()) {
	batches := batchesOf(b, keys, costBatch)
	with, without := loaded(b, batches, "--snapshot", place), loaded(b, batches)
	copied(with)
	before := with.metric("weir_snapshot_bytes_total")
	calls := inTurns(b, [2]*node{with, without}, costWeight, batches)
	b.ReportMetric(float64(calls*costBatch*(costWeight+1)/costWeight)/b.Elapsed().Seconds(), "checks/s")
	b.ReportMetric((with.metric("weir_snapshot_bytes_total")-before)/1e6/b.Elapsed().Seconds(), "MB-written/s")
	measured()

	process.Stop(syscall.SIGKILL, with, without)
	began := time.Now() // the replay may end before the node is ready
	start(with)
	sharing(with)
	poll.Eventually(b, "the replay", poll.True(func() bool { return with.metric(`weir_cold_rows{state="half"}`) == 0 }))
	b.ReportMetric(time.Since(began).Seconds(), "s-replay")
}

// BenchmarkRedisTrouble compares a node whose Redis is in trouble with one whose Redis is well. It fails
// unless the snapshot becomes whole afterwards. Redis starts with the end of the first case, which the others need.
func BenchmarkRedisTrouble(b *testing.B) {
	needBinary(b)
	server := snapshottest.StartRedis(b)
	place, batches := "redis://"+server.Addr, batchesOf(b, 10_000, 10)
	store := redis.Open(redis.Config{Addrs: []string{server.Addr}, Prefix: "weir"})
	defer func() { must(b, store.Close()) }()
	server.Kill()
	ill, well := loaded(b, batches, "--snapshot", place), loaded(b, batches, "--snapshot", "redis://"+snapshottest.StartRedis(b).Addr)
	do := func(command ...string) func() { return func() { server.Do(b, command...) } }
	rewrite := func(edit func([]byte) []byte) func() {
		return func() {
			clusters, err := snapshot.Clusters(b.Context(), store)
			must(b, err)
			snapshottest.Rewrite(b, store, clusters[0], bucket.Partitions, edit)
		}
	}
	var quick atomic.Bool
	var pausing sync.WaitGroup
	slowDown := func() { // each of these calls waits for the pause before it, as all others do
		for !quick.Load() {
			server.Do(b, "CLIENT", "PAUSE", "2000")
		}
	}
	for _, s := range []struct {
		name          string
		begin, finish func()
	}{
		{"down at the start", func() {}, func() { server.Start(b) }},
		{"none", func() {}, func() {}},
		{"killed", server.Kill, func() { server.Start(b) }},
		{"stopped", func() { server.Stop(b) }, func() { server.Continue(b) }},
		{"slow", func() { pausing.Go(slowDown) }, func() { quick.Store(true); pausing.Wait() }},
		{"full", do("CONFIG", "SET", "maxmemory", "1"), do("CONFIG", "SET", "maxmemory", "0")},
		{"read-only", do("REPLICAOF", "127.0.0.1", "1"), do("REPLICAOF", "NO", "ONE")},
		{"flushed", do("FLUSHALL"), func() {}},
		{"another cluster", rewrite(snapshottest.Edited(b, func(c *chunk.Chunk) { c.Cluster = "another" })), func() {}},
		{"newer format", rewrite(snapshottest.NewerFormat), func() {}},
		{"random bytes", rewrite(func([]byte) []byte { return []byte("random") }), func() {}},
		{"password", func() { server.Kill(); server.Start(b, "--requirepass", "x") }, func() { server.Kill(); server.Start(b) }},
	} {
		b.Run(s.name, func(b *testing.B) {
			s.begin()
			inTurns(b, [2]*node{ill, well}, 1, batches)
			goroutines := ill.metric("go_goroutines") - well.metric("go_goroutines")
			megabytes := (ill.metric("process_resident_memory_bytes") - well.metric("process_resident_memory_bytes")) / 1e6
			b.ReportMetric(goroutines, "more-goroutines")
			b.ReportMetric(megabytes, "more-MB")
			if goroutines > 32 || megabytes > 32 { // calls in flight, and chunks that wait
				b.Errorf("the node has grown by %.0f goroutines and %.0f MB", goroutines, megabytes)
			}
			s.finish()
			copied(ill)
			poll.Eventually(b, "the snapshot to be whole", func() error { return whole(b, place) })
		})
	}
}
