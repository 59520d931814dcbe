package snapshot_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/volume"
)

// A recorder is a store that notes what is put.
type recorder struct {
	snapshot.Store
	values []snapshot.Value
	err    error // if set, Put fails with it
}

func (r *recorder) Put(ctx context.Context, values []snapshot.Value) error {
	if r.err != nil {
		return r.err
	}
	r.values = append(r.values, values...)
	return r.Store.Put(ctx, values)
}

func TestWhatARoundWrites(t *testing.T) { synctest.Test(t, testWhatARoundWrites) }

func testWhatARoundWrites(t *testing.T) {
	const keys = 10_000 // all in partition 0
	store, r := &recorder{Store: file.Open(volume.InMemory(t))}, twenty(bucket.SlidingLog)
	n := start(t, store, "c1", 1, hourStart)
	n.round(t)
	round := func() (bytes int) {
		t.Helper()
		store.values = nil
		before := n.metric(t, "weir_snapshot_bytes_total", "")
		n.round(t)
		for _, v := range store.values {
			if bytes += len(v.Data); len(v.Data) > 64<<10 {
				t.Errorf("a chunk of %d bytes", len(v.Data))
			}
		}
		if counted := n.metric(t, "weir_snapshot_bytes_total", "") - before; counted != float64(bytes) {
			t.Errorf("%v bytes are counted, %d were put", counted, bytes)
		}
		n.clock.Add(int64(time.Second))
		return bytes
	}
	for k := range keys {
		n.take(k*rows, r, int64(1+k%7))
	}
	round()
	round() // so many changes make a whole copy due
	if bytes := round(); bytes != 0 {
		t.Errorf("a round without changes put %d bytes", bytes)
	}
	for i, s := range []struct{ period, lasts time.Duration }{{time.Hour, 2 * time.Hour}, {24 * time.Hour, 25 * time.Hour}, {time.Minute, 25 * time.Hour}} {
		limit := twenty(bucket.SlidingLog)
		limit.Limit.Period, limit.Hash.Lo = s.period, uint64(2+i)
		n.take((keys+i)*rows, limit, 1)
		if bytes := round(); len(store.values) != 1 || bytes > 256 {
			t.Fatalf("one hit put %d chunks of %d bytes", len(store.values), bytes)
		}
		if got := store.values[0].Lasts; got != s.lasts {
			t.Errorf("after a hit on a limit of %v the copy lasts %v, want %v", s.period, got, s.lasts)
		}
	}
	again := start(t, store, "c1", 2, n.clock.Now())
	again.round(t)
	for k := range keys {
		if got, want := again.take(k*rows, r, 0), int64(19-k%7); got != want {
			t.Fatalf("key %d has %d left, want %d", k, got, want)
		}
	}
}

// While the store fails, one batch waits, however much changes. The rest is written afterwards.
func TestWaitingChunksAreBounded(t *testing.T) { synctest.Test(t, testWaitingChunksAreBounded) }

func testWaitingChunksAreBounded(t *testing.T) {
	const keys = 50_000 // some 2 MiB
	store, r := &recorder{Store: file.Open(volume.InMemory(t)), err: errors.New("full")}, twenty(bucket.FixedWindow)
	n := start(t, store, "c1", 1, hourStart)
	for _, changed := range []int{3 * keys, keys} {
		for k := range changed {
			n.take(k, r, 1)
		}
		if err := n.Round(t.Context()); !errtest.Contains(err, "full") || n.Waiting() < 4<<20 || n.Waiting() > 4<<20+64<<10 {
			t.Fatalf("%v, and %d bytes wait; want an error and a batch of 4 MiB", err, n.Waiting())
		}
	}
	store.err = nil
	n.round(t)
	if sum, err := snapshot.Examine(t.Context(), store, "c1"); err != nil || sum.Buckets != 3*keys {
		t.Errorf("the copy has %+v, %v; want %d buckets", sum, err, 3*keys)
	}
}

// A hanging is a store whose writes never finish.
type hanging struct{ snapshot.Store }

func (hanging) Put(ctx context.Context, _ []snapshot.Value) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestHangingStoreIsLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, hanging{file.Open(t.TempDir())}, "c1", 1, hourStart)
		n.Start()
		time.Sleep(3 * time.Minute)
		must(t, n.Close(t.Context()))
		if got := strings.Count(n.log.String(), "the snapshot store fails"); got != 3 {
			t.Errorf("%d lines in three minutes:\n%s", got, &n.log)
		}
	})
}

// A partition that has lost counts is copied only after a replay. If it comes after the last round,
// Close does both.
func TestCloseCopiesAPartitionThatCameLast(t *testing.T) {
	synctest.Test(t, testCloseCopiesAPartitionThatCameLast)
}

func testCloseCopiesAPartitionThatCameLast(t *testing.T) {
	store, r := file.Open(volume.InMemory(t)), twenty(bucket.SlidingLog)
	n := start(t, store, "c1", 2, hourStart)
	n.take(1, r, 3) // of the half that is left
	must(t, n.Close(t.Context()))
	next := start(t, store, "c1", 3, hourStart+1)
	next.round(t)
	if left := next.take(1, r, 0); left != 7 {
		t.Errorf("the next owner has %d left, want 7", left)
	}
}

func TestCloseNamesAPartitionThatItCannotCopy(t *testing.T) {
	synctest.Test(t, testCloseNamesAPartitionThatItCannotCopy)
}

func testCloseNamesAPartitionThatItCannotCopy(t *testing.T) {
	n := start(t, file.Open(volume.InMemory(t)), "c1", 2, hourStart)
	n.buckets.SetState(3, bucket.Cut)
	must(t, n.Close(t.Context()))
	if log := n.log.String(); !strings.Contains(log, "the last changes are missing") || !strings.Contains(log, "partition 3 ") {
		t.Errorf("the log has:\n%s", log)
	}
}
