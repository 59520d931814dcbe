package snapshot_test

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
	"github.com/weir-io/weir/internal/storage/snapshot/snapshottest"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/ring"
)

// A partition that knows its counts keeps them, whichever chunks appear in the store: older ones,
// duplicates, ones in another order and those of another cluster. The partition may have got its
// counts by a replay, and it changes its owner meanwhile.
func TestCopiesNeverChangeLiveCounts(t *testing.T) {
	synctest.Test(t, testCopiesNeverChangeLiveCounts)
}

func testCopiesNeverChangeLiveCounts(t *testing.T) {
	const keys = 4
	dir := volume.InMemory(t)
	store := file.Open(dir)
	// Given a *testing.T, rapid calls its method Deadline, which panics in virtual time.
	rapid.Check(struct{ testing.TB }{t}, func(rt *rapid.T) {
		must(t, os.RemoveAll(dir))
		r := twenty(bucket.Algorithm(rapid.IntRange(int(bucket.TokenBucket), int(bucket.Concurrency)).Draw(rt, "algorithm")))
		n := startOwner(t, store, "c1", 1, hourStart, 1)
		var used [keys]int64
		var seen []*chunk.Chunk
		charge := func(rt *rapid.T) {
			k := rapid.IntRange(0, keys-1).Draw(rt, "key")
			n.clock.Add(int64(time.Millisecond))
			n.take(k*rows, r, 1)
			used[k] = min(used[k]+1, 20)
		}
		round := func(*rapid.T) {
			_ = n.Round(t.Context()) // it notices some of the wrong chunks
			snapshottest.Rewrite(t, store, "c1", 1, snapshottest.Edited(t, func(c *chunk.Chunk) { seen = append(seen, c) }))
		}
		charge(rt)
		round(rt)
		if rapid.Bool().Draw(rt, "total stop") {
			n = startOwner(t, store, "c1", 2, n.clock.Now()+1, 1)
			round(rt)
		}
		rt.Repeat(map[string]func(*rapid.T){
			"charge":    charge,
			"round":     round,
			"hand over": func(*rapid.T) { n.owned[0].Since++ },
			"chunk appears": func(rt *rapid.T) {
				c := *seen[rapid.IntRange(0, len(seen)-1).Draw(rt, "chunk")]
				c.Cluster = rapid.SampledFrom([]string{"c1", "c2"}).Draw(rt, "cluster")
				c.ID.Since += ring.Epoch(rapid.IntRange(0, 2).Draw(rt, "later"))
				c.ID.Number = rapid.Uint32Range(1, 3).Draw(rt, "number")
				must(t, store.Put(t.Context(), []snapshot.Value{{Group: group(0), Name: c.ID.String(), Data: chunk.Append(nil, &c)}}))
			},
			"": func(rt *rapid.T) {
				for k, hits := range used {
					if got := n.take(k*rows, r, 0); got != 20-hits {
						rt.Fatalf("key %d has %d left, want %d", k, got, 20-hits)
					}
				}
			},
		})
	})
}
