package snapshot_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
	"github.com/weir-io/weir/internal/storage/snapshot/redis"
	"github.com/weir-io/weir/internal/storage/snapshot/snapshottest"
	"github.com/weir-io/weir/internal/test/errtest"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/ring"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// hourStart is the beginning of an hour and of a day.
const hourStart = int64(1_699_920_000) * int64(time.Second)

// manual is a clock that the test moves.
type manual struct{ atomic.Int64 }

func (m *manual) Now() int64 { return m.Load() }

// twenty returns a rule of 20 hits an hour, or of 20 permits.
func twenty(a bucket.Algorithm) *bucket.Rule {
	l := bucket.Limit{Algorithm: a, Count: 20, Period: time.Hour, MaxWait: -1}
	switch a {
	case bucket.TokenBucket, bucket.LeakyBucket:
		l.Burst = 20
	case bucket.Concurrency:
		l.Period, l.TTL = 0, time.Hour
	}
	return &bucket.Rule{Limit: l, Hash: bucket.Hash{Hi: uint64(a), Lo: 1}, Version: 1, ColdStart: bucket.ColdReplay}
}

// rows is how many partitions have keys.
const rows = 16

// key spreads numbers like the keyed hash does, over the first partitions.
func key(i int) bucket.Hash {
	r := rand.NewPCG(uint64(i), 42)
	return bucket.Hash{Hi: r.Uint64(), Lo: r.Uint64()<<10 | uint64(i%rows)}
}

// A node owns the partitions that have keys, and copies them.
type node struct {
	*snapshot.Copier
	buckets *bucket.Store
	owned   []snapshot.Row
	clock   *manual
	metrics *prometheus.Registry
	log     strings.Builder
}

// policies is what a node copies as the state of its cluster.
const policies = "policies"

// start returns a node that owns its partitions since an epoch. If that is later than 1 they
// have lost their buckets.
func start(t testing.TB, store snapshot.Store, cluster string, since ring.Epoch, now int64) *node {
	t.Helper()
	return startOwner(t, store, cluster, since, now, rows)
}

// startOwner is start for a number of partitions.
func startOwner(t testing.TB, store snapshot.Store, cluster string, since ring.Epoch, now int64, partitions int) *node {
	t.Helper()
	n := &node{buckets: bucket.NewStore(bucket.Config{Memory: 256 << 20, Seed: uint64(since)}), clock: new(manual), metrics: prometheus.NewRegistry()}
	n.clock.Store(now)
	for p := range partitions {
		n.owned = append(n.owned, snapshot.Row{Partition: p, Since: since})
		if since > 1 {
			n.buckets.SetHeader(p, bucket.Header{Time: now, ColdSince: now})
		}
	}
	c, err := snapshot.New(snapshot.Config{
		Store: store, Cluster: func() string { return cluster }, Buckets: n.buckets, Owned: func() []snapshot.Row { return n.owned }, Clock: n.clock, Metrics: n.metrics,
		State: func() (uint64, func() ([]byte, error)) {
			return 1, func() ([]byte, error) { return []byte(policies), nil }
		},
		Log: slog.New(slog.NewTextHandler(&n.log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	n.Copier = c
	return n
}

func (n *node) round(t testing.TB) {
	t.Helper()
	if err := n.Round(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// take takes hits of a key and returns how many were left before.
func (n *node) take(k int, r *bucket.Rule, hits int64) (left int64) {
	charge, status := []bucket.Charge{{Hash: key(k), Rule: r}}, make([]bucket.Status, 1)
	n.buckets.Peek(n.clock.Now(), charge, status)
	left = status[0].Remaining
	charge[0].Hits = hits
	n.buckets.Take(n.clock.Now(), charge, status)
	return left
}

// metric returns the sum of a metric over the labels that contain a word.
func (n *node) metric(t testing.TB, name, label string) (sum float64) {
	t.Helper()
	families, err := n.metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && strings.Contains(m.String(), label) {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// stores opens every kind of store, each empty. The file store runs in virtual time, which a real Redis cannot.
func stores(t *testing.T, f func(t *testing.T, open func() snapshot.Store)) {
	t.Run("file", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			dir := volume.InMemory(t)
			f(t, func() snapshot.Store { return file.Open(dir) })
		})
	})
	t.Run("redis", func(t *testing.T) {
		server := snapshottest.StartRedis(t)
		f(t, func() snapshot.Store { return redis.Open(redis.Config{Addrs: []string{server.Addr}, Prefix: "weir"}) })
	})
}

// A cluster that stops as a whole comes back with what was counted, for every algorithm, in
// whole copies and in changes, and however often it stops.
func TestTotalStop(t *testing.T) {
	stores(t, func(t *testing.T, open func() snapshot.Store) {
		const keys = 300
		now, left := hourStart, int64(20)
		for stop := uint64(1); stop <= 4; stop++ {
			n := start(t, open(), "c1", ring.Epoch(stop), now)
			n.round(t) // replays, and makes a whole copy
			n.clock.Add(int64(time.Second))
			for k := range keys {
				for a := bucket.TokenBucket; a <= bucket.Concurrency; a++ {
					if got := n.take(k, twenty(a), 5); got != left {
						t.Fatalf("start %d: key %d has %d left by %v, want %d", stop, k, got, a, left)
					}
				}
			}
			left -= 5
			if stop%2 == 0 {
				n.round(t)
			}
			if err := n.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			now = n.clock.Now() + int64(time.Second)
		}
	})
}

// Time passes while a cluster is off: windows end and permits expire.
func TestTimePassesWhileOff(t *testing.T) { synctest.Test(t, testTimePassesWhileOff) }

func testTimePassesWhileOff(t *testing.T) {
	dir := volume.InMemory(t)
	calendar := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 20, Calendar: bucket.Day, Zone: time.UTC}, Hash: bucket.Hash{Hi: 9}, ColdStart: bucket.ColdReplay}
	evening := hourStart + int64(23*time.Hour)
	n := start(t, file.Open(dir), "c1", 1, evening)
	n.take(1, calendar, 20)
	n.take(1, twenty(bucket.Concurrency), 20)
	n.take(1, twenty(bucket.TokenBucket), 20)
	if err := n.Close(t.Context()); err != nil { // its only round
		t.Fatal(err)
	}
	for i, s := range []struct {
		off                       time.Duration
		calendar, permits, tokens int64
	}{{30 * time.Minute, 0, 0, 10}, {59 * time.Minute, 0, 0, 19}, {61 * time.Minute, 20, 20, 20}} {
		again := start(t, file.Open(dir), "c1", ring.Epoch(i)+2, evening+int64(s.off))
		again.round(t)
		if c, p, k := again.take(1, calendar, 0), again.take(1, twenty(bucket.Concurrency), 0), again.take(1, twenty(bucket.TokenBucket), 0); c != s.calendar || p != s.permits || k != s.tokens {
			t.Errorf("off for %v: %d, %d and %d are left, want %d, %d and %d", s.off, c, p, k, s.calendar, s.permits, s.tokens)
		}
	}
}

// A copy that cannot be trusted is refused as a whole, with a reason, and the partition stays
// as a loss leaves it: unknown keys count as half used.
func TestRefusedCopies(t *testing.T) { synctest.Test(t, testRefusedCopies) }

func testRefusedCopies(t *testing.T) {
	r, row := twenty(bucket.SlidingLog), key(1).Partition()
	for _, s := range []struct {
		why  string
		edit func([]byte) []byte
	}{
		{"", func(b []byte) []byte { return b }},
		{"damaged", func(b []byte) []byte { return b[:len(b)/2] }},
		{"damaged", func([]byte) []byte { return nil }},
		{"damaged", func(b []byte) []byte { b[len(b)/2]++; return b }},
		{"damaged", snapshottest.Edited(t, func(c *chunk.Chunk) { c.Buckets = []byte("random") })},
		{"cluster", snapshottest.Edited(t, func(c *chunk.Chunk) { c.Cluster = "another" })},
		{"version", snapshottest.NewerFormat},
		{"place", snapshottest.Edited(t, func(c *chunk.Chunk) { c.Partition++ })},
		{"future", snapshottest.Edited(t, func(c *chunk.Chunk) { c.Time += int64(time.Hour) })},
		{"incomplete", snapshottest.Edited(t, func(c *chunk.Chunk) { c.Whole = false })},
	} {
		dir := volume.InMemory(t)
		n := start(t, file.Open(dir), "c1", 1, hourStart)
		n.take(1, r, 5)
		n.round(t)
		files, err := filepath.Glob(filepath.Join(dir, "c1", fmt.Sprintf("%04d", row), "*"))
		if err != nil || len(files) != 1 {
			t.Fatalf("%v, %v: want one chunk", files, err)
		}
		b, err := os.ReadFile(files[0])
		if err == nil {
			err = os.WriteFile(files[0], s.edit(b), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		again := start(t, file.Open(dir), "c1", 2, hourStart+1)
		again.round(t)
		want, refused := int64(10), 1.0
		if s.why == "" {
			want, refused = 15, 0
		}
		if got := again.take(1, r, 0); got != want || again.metric(t, "weir_snapshot_refused_total", s.why) != refused {
			t.Errorf("%q: %d are left, want %d; %v refused", s.why, got, want, again.metric(t, "weir_snapshot_refused_total", ""))
		}
		if named := strings.Contains(again.log.String(), fmt.Sprintf(`partitions=1 example="partition %d: `, row)); named != (s.why != "") {
			t.Errorf("%q: the log is\n%s", s.why, &again.log)
		}
		if got := again.metric(t, "weir_cold_rows", "replaying"); got != 0 {
			t.Errorf("%q: %v partitions are still replaying", s.why, got)
		}
	}
}

// A copy of a later owner than the cluster knows is refused.
func TestCopiesOfLaterOwners(t *testing.T) { synctest.Test(t, testCopiesOfLaterOwners) }

func testCopiesOfLaterOwners(t *testing.T) {
	dir := volume.InMemory(t)
	n := start(t, file.Open(dir), "c1", 9, hourStart)
	n.round(t)
	again := start(t, file.Open(dir), "c1", 5, hourStart+1)
	again.round(t)
	if got := again.metric(t, "weir_snapshot_refused_total", "later"); got != rows {
		t.Errorf("%v partitions refused, want all", got)
	}
}

// The number of stored chunks of a partition stays bounded, however long its buckets
// change.
func TestOldChunksAreRemoved(t *testing.T) { synctest.Test(t, testOldChunksAreRemoved) }

func testOldChunksAreRemoved(t *testing.T) {
	dir := volume.InMemory(t)
	n := start(t, file.Open(dir), "c1", 1, hourStart)
	r, row := twenty(bucket.SlidingLog), key(1).Partition()
	r.Limit.Count = bucket.MaxHeld
	for range 5000 { // some 20 KiB, and so is each change
		n.take(1, r, 1)
		n.clock.Add(int64(time.Millisecond))
	}
	most := 0
	for range 40 {
		n.take(1, r, 1)
		n.clock.Add(int64(time.Second))
		n.round(t)
		names, err := file.Open(dir).List(context.Background(), fmt.Sprintf("c1/%04d", row))
		if err != nil {
			t.Fatal(err)
		}
		most = max(most, len(names))
	}
	if most > 12 {
		t.Errorf("%d chunks of a partition with one bucket", most)
	}
}

// Two clusters in one place do not see each other.
func TestClustersShareAStore(t *testing.T) { synctest.Test(t, testClustersShareAStore) }

func testClustersShareAStore(t *testing.T) {
	dir := volume.InMemory(t)
	r := twenty(bucket.FixedWindow)
	for i, cluster := range []string{"c1", "c2"} {
		n := start(t, file.Open(dir), cluster, 1, hourStart)
		n.take(1, r, int64(i)+3)
		n.round(t)
	}
	for i, cluster := range []string{"c1", "c2"} {
		n := start(t, file.Open(dir), cluster, 2, hourStart+1)
		n.round(t)
		if got := n.take(1, r, 0); got != 17-int64(i) {
			t.Errorf("%s: %d are left, want %d", cluster, got, 17-int64(i))
		}
	}
	names, err := file.Open(dir).List(t.Context(), "")
	if slices.Sort(names); err != nil || !slices.Equal(names, []string{"c1", "c2", "clusters"}) {
		t.Errorf("the directory has %v, %v", names, err)
	}
}

// A node may have admitted hits before the Copier has seen that it owns anything.
func TestLagBeforeTheFirstRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, file.Open(t.TempDir()), "c", 1, hourStart)
		time.Sleep(time.Second)
		if n.Lag() != time.Second {
			t.Errorf("lag %v although nothing was copied for a second", n.Lag())
		}
	})
}

// An unreadable is a store that notes which groups it fails to list.
type unreadable struct {
	snapshot.Store
	asked sync.Map
}

func (u *unreadable) List(_ context.Context, group string) ([]string, error) {
	u.asked.Store(group, true)
	return nil, errors.New("the store is away")
}

func TestBusiestPartitionsAreReadFirst(t *testing.T) {
	synctest.Test(t, testBusiestPartitionsAreReadFirst)
}

func testBusiestPartitionsAreReadFirst(t *testing.T) {
	store := &unreadable{Store: file.Open(t.TempDir())}
	n := startOwner(t, store, "c", 2, hourStart, 100)
	n.buckets.Take(hourStart, []bucket.Charge{{Hash: bucket.Hash{Lo: 99}, Rule: twenty(bucket.FixedWindow), Hits: 1}}, make([]bucket.Status, 1))
	err := n.Round(t.Context())
	if _, busy := store.asked.Load("c/0099"); !errtest.Contains(err, "the store is away") || !busy {
		t.Errorf("the round gave %v; the busy partition was read: %t", err, busy)
	}
	if got := n.metric(t, "weir_snapshot_errors_total", "list"); got != 64 {
		t.Errorf("%v reads failed, want the first 64", got)
	}
	if got := n.metric(t, "weir_cold_rows", "replaying"); got != 100 {
		t.Errorf("%v partitions are replaying, want 100", got)
	}
}
