package snapshot_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
	"github.com/weir-io/weir/internal/storage/snapshot/redis"
	"github.com/weir-io/weir/internal/storage/snapshot/snapshottest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/ring"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func group(partition int) string { return fmt.Sprintf("c1/%04d", partition) }

// survives has a node copy to a store while trouble begins and ends. The node must log one warning,
// and its copy must become whole again, policies included.
func survives(t *testing.T, store snapshot.Store, begin, finish func()) {
	t.Helper()
	r := twenty(bucket.SlidingLog)
	n := start(t, store, "c1", 1, hourStart)
	n.take(1, r, 1)
	n.round(t)
	begin()
	n.take(2, r, 2)
	for range rows {
		_ = n.Round(t.Context()) // the log is judged
	}
	finish()
	poll.Eventually(t, "a round that finds nothing wrong", func() error { return n.Round(t.Context()) })
	if got := strings.Count(n.log.String(), "level=WARN"); got != 1 {
		t.Errorf("%d warnings, want 1:\n%s", got, &n.log)
	}
	ids, err := snapshot.Clusters(t.Context(), store)
	must(t, err)
	if state, err := snapshot.State(t.Context(), store, "c1"); string(state) != policies || len(ids) != 1 {
		t.Errorf("the store has clusters %v and policies %q, %v", ids, state, err)
	}
	again := start(t, store, "c1", 2, hourStart+1)
	again.round(t)
	for k, want := range []int64{20, 19, 18} {
		if got := again.take(k, r, 0); got != want {
			t.Errorf("key %d has %d left, want %d", k, got, want)
		}
	}
}

func TestRedisTrouble(t *testing.T) {
	server := snapshottest.StartRedis(t)
	store := redis.Open(redis.Config{Addrs: []string{server.Addr}, Prefix: "weir"})
	defer func() { must(t, store.Close()) }()
	do := func(command string) func(*testing.T) {
		return func(t *testing.T) { server.Do(t, strings.Fields(command)...) }
	}
	restart := func(args ...string) func(*testing.T) {
		return func(t *testing.T) { server.Kill(); server.Start(t, args...) }
	}
	nothing := func(*testing.T) {}
	for _, s := range []struct {
		name          string
		begin, finish func(*testing.T)
	}{
		{"flushed", do("FLUSHALL"), nothing},
		{"full", do("CONFIG SET maxmemory 1"), do("CONFIG SET maxmemory 0")},
		{"read-only", do("REPLICAOF 127.0.0.1 1"), do("REPLICAOF NO ONE")},
		{"random bytes", func(t *testing.T) {
			snapshottest.Rewrite(t, store, "c1", rows, func([]byte) []byte { return []byte("random") })
		}, nothing},
		{"random bytes as policies", do("HSET weir:c1/cluster state random"), nothing},
		{"random bytes under a later name", do("HSET weir:c1/0001 " + chunk.ID{Since: 99, Copy: 1, Number: 1}.String() + " random"), nothing},
		{"a key of another type", do("SET weir:c1/0001 random"), nothing},
		{"values of another cluster", func(t *testing.T) {
			snapshottest.Rewrite(t, store, "c1", rows, snapshottest.Edited(t, func(c *chunk.Chunk) { c.Cluster = "c2" }))
		}, nothing},
		{"a newer format", func(t *testing.T) { snapshottest.Rewrite(t, store, "c1", rows, snapshottest.NewerFormat) }, nothing},
		{"password changed", restart("--requirepass", "x"), restart()},
		{"killed", func(*testing.T) { server.Kill() }, restart()},
	} {
		t.Run(s.name, func(t *testing.T) {
			server.Do(t, "FLUSHALL")
			survives(t, store, func() { s.begin(t) }, func() { s.finish(t) })
		})
	}
}

func TestFileTrouble(t *testing.T) {
	t.Run("directory gone", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			dir := volume.InMemory(t)
			survives(t, file.Open(dir), func() { must(t, os.RemoveAll(dir)) }, func() {})
		})
	})
	for name, begin := range map[string]func(*volume.Volume) func(){"disk full": (*volume.Volume).Fill, "read-only": (*volume.Volume).ReadOnly} {
		t.Run(name, func(t *testing.T) {
			v := volume.Mount(t, t.TempDir()) // it may skip the test, which synctest would report as passed
			synctest.Test(t, func(t *testing.T) {
				var finish func()
				survives(t, file.Open(v.Dir), func() { finish = begin(v) }, func() { finish() })
			})
		})
	}
}

// A file system that hangs neither holds up the stop of a node nor makes it fail.
func TestCloseOnAFrozenFileSystem(t *testing.T) {
	v := volume.Mount(t, t.TempDir())
	store := file.Open(v.Dir)
	n := start(t, store, "c1", 1, hourStart)
	thaw := v.Freeze()
	n.Start()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	must(t, n.Close(ctx))
	if ids, err := snapshot.Clusters(t.Context(), store); len(ids) != 0 {
		t.Errorf("Close waited until the file system was thawed: it has %v, %v", ids, err)
	}
	thaw()
	must(t, store.Put(t.Context(), []snapshot.Value{{Group: "a", Name: "b"}})) // waits for the write that hung
}

// A partition whose counts were lost for good is copied too. That copy lacks keys, so it must not make
// them fresh at the next stop, until their period is over.
func TestLossOutlivesTheNextStop(t *testing.T) { synctest.Test(t, testLossOutlivesTheNextStop) }

func testLossOutlivesTheNextStop(t *testing.T) {
	store, r := file.Open(volume.InMemory(t)), twenty(bucket.SlidingLog)
	for i, s := range []struct {
		at             time.Duration
		known, unknown int64 // hits left
	}{{0, 10, 10}, {time.Minute, 9, 10}, {2 * time.Minute, 8, 10}, {63 * time.Minute, 20, 20}} {
		n := start(t, store, "c1", ring.Epoch(i)+2, hourStart+int64(s.at))
		n.round(t)
		if known, unknown := n.take(1, r, 1), n.take(2+i, r, 0); known != s.known || unknown != s.unknown {
			t.Errorf("start at %v: %d and %d are left, want %d and %d", s.at, known, unknown, s.known, s.unknown)
		}
		n.round(t)
	}
}

// A cold partition that is handed over does not get its own hits a second time from the copy that its
// last owner made.
func TestCopyAfterTheLossIsNotReplayed(t *testing.T) {
	synctest.Test(t, testCopyAfterTheLossIsNotReplayed)
}

func testCopyAfterTheLossIsNotReplayed(t *testing.T) {
	store, r := file.Open(volume.InMemory(t)), twenty(bucket.SlidingLog)
	for since := ring.Epoch(2); since <= 3; since++ {
		n := start(t, store, "c1", since, hourStart)
		n.clock.Add(int64(time.Second))
		n.take(1, r, 3) // the second owner has them from the first
		n.round(t)
		if got := n.take(1, r, 0); got != 7 {
			t.Errorf("owner since %d: %d are left, want 7", since, got)
		}
	}
}

// A partition that moves during a round does not replace its copy by an empty one.
func TestMovingPartitionKeepsItsCopy(t *testing.T) {
	synctest.Test(t, testMovingPartitionKeepsItsCopy)
}

func testMovingPartitionKeepsItsCopy(t *testing.T) {
	r, p := twenty(bucket.SlidingLog), key(1).Partition()
	for name, move := range map[string]func(*bucket.Store){
		"stopped before its replay": func(s *bucket.Store) { s.SetState(p, bucket.Cut) },
		"given away":                func(s *bucket.Store) { s.SetState(p, bucket.Shadow); s.Clear(p) },
	} {
		store := file.Open(volume.InMemory(t))
		first := start(t, store, "c1", 1, hourStart)
		first.take(1, r, 5)
		first.round(t)
		second := start(t, store, "c1", 2, hourStart+1)
		move(second.buckets)
		second.round(t)
		third := start(t, store, "c1", 3, hourStart+2)
		third.round(t)
		if got := third.take(1, r, 0); got != 15 {
			t.Errorf("%s: %d are left, want 15", name, got)
		}
	}
}

// A slowStore runs out of time if it is given more than seven values at once.
type slowStore struct{ snapshot.Store }

func (s slowStore) Put(ctx context.Context, values []snapshot.Value) error {
	if len(values) > 7 {
		return context.DeadlineExceeded
	}
	return s.Store.Put(ctx, values)
}

func TestSlowStoreGetsSmallerBatches(t *testing.T) {
	synctest.Test(t, testSlowStoreGetsSmallerBatches)
}

func testSlowStoreGetsSmallerBatches(t *testing.T) {
	n := start(t, slowStore{file.Open(volume.InMemory(t))}, "c1", 1, hourStart)
	for range 2 {
		_ = n.Round(t.Context()) // 16 and 8 values are too many
	}
	n.round(t)
}

// A stop writes long logs too, which replicas get only now and then.
func TestCloseWritesLongLogs(t *testing.T) { synctest.Test(t, testCloseWritesLongLogs) }

func testCloseWritesLongLogs(t *testing.T) {
	store, r := file.Open(volume.InMemory(t)), twenty(bucket.SlidingLog)
	r.Limit.Count = 1000
	n := start(t, store, "c1", 1, hourStart)
	for range 500 {
		n.take(1, r, 1)
		n.clock.Add(int64(time.Second))
	}
	n.round(t)
	n.take(1, r, 1)
	must(t, n.Close(t.Context()))
	again := start(t, store, "c1", 2, n.clock.Now()+1)
	again.round(t)
	if got := again.take(1, r, 0); got != 499 {
		t.Errorf("%d are left, want 499", got)
	}
}

func TestPause(t *testing.T) {
	for _, s := range []struct{ interval, took, want time.Duration }{
		{time.Second, 10 * time.Millisecond, 990 * time.Millisecond},
		{time.Second, 100 * time.Millisecond, 3100 * time.Millisecond},
		{time.Second, 5 * time.Second, 15 * time.Second},
		{time.Minute, time.Second, 59 * time.Second},
	} {
		if got := snapshot.Pause(s.interval, s.took); got != s.want {
			t.Errorf("pause(%v, %v) = %v, want %v", s.interval, s.took, got, s.want)
		}
	}
}

// A delayed is a store that takes a second for each write.
type delayed struct{ snapshot.Store }

func (d delayed) Put(ctx context.Context, values []snapshot.Value) error {
	time.Sleep(time.Second)
	return d.Store.Put(ctx, values)
}

func TestTheFirstRoundSetsNoLongPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, delayed{file.Open(volume.InMemory(t))}, "c1", 1, hourStart)
		for round, wantsPause := range []bool{false, true} {
			n.take(1, twenty(bucket.SlidingLog), 1)
			took, err := n.TimedRound(t.Context())
			must(t, err)
			if pause := snapshot.Pause(time.Second, took); (pause > time.Second) != wantsPause {
				t.Errorf("round %d is followed by a pause of %v", round+1, pause)
			}
		}
	})
}
