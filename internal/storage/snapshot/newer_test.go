package snapshot_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
	"github.com/weir-io/weir/internal/storage/snapshot/snapshottest"
	"github.com/weir-io/weir/internal/test/volume"
)

// chunksIn returns all chunks of cluster c1 by group and name.
func chunksIn(t *testing.T, store snapshot.Store) map[string]string {
	t.Helper()
	all := map[string]string{}
	for p := range rows {
		group := fmt.Sprintf("c1/%04d", p)
		names, err := store.List(t.Context(), group)
		for _, name := range names {
			data, got := store.Get(t.Context(), group, name)
			all[group+"/"+name], err = string(data), errors.Join(err, got)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// Counts that a newer release wrote are refused by name. Neither a node nor a backup removes them.
func TestChunksOfANewerReleaseStay(t *testing.T) { synctest.Test(t, testChunksOfANewerReleaseStay) }

func testChunksOfANewerReleaseStay(t *testing.T) {
	store, other := file.Open(volume.InMemory(t)), file.Open(volume.InMemory(t))
	start(t, store, "c1", 1, hourStart).round(t)
	snapshottest.Rewrite(t, store, "c1", rows, snapshottest.NewerFormat)
	newer := chunksIn(t, store)
	stay := func(after string) {
		t.Helper()
		now := chunksIn(t, store)
		maps.DeleteFunc(now, func(name, _ string) bool { return newer[name] == "" })
		if len(newer) != rows || !maps.Equal(now, newer) {
			t.Fatalf("after %s, %d of %d newer chunks are left", after, len(now), len(newer))
		}
	}

	n := start(t, store, "c1", 2, hourStart+1)
	n.round(t)
	n.take(1, twenty(bucket.FixedWindow), 1)
	n.round(t)
	stay("the rounds of a node")
	if want := "a newer release of weir wrote it, in format 5"; !strings.Contains(n.log.String(), want) {
		t.Errorf("the log lacks %q:\n%s", want, &n.log)
	}
	if sum, err := snapshot.Examine(t.Context(), store, "c1"); err != nil || sum.Partitions != rows || sum.Buckets != 1 {
		t.Errorf("the node's own copies beside them: %+v, %v; want %d partitions and 1 bucket", sum, err, rows)
	}

	start(t, other, "c1", 3, hourStart+2).round(t)
	if _, err := snapshot.Copy(t.Context(), other, store, "c1"); err != nil {
		t.Fatal(err)
	}
	stay("a copy into the store")
}

func TestPoliciesOfANewerReleaseStay(t *testing.T) {
	synctest.Test(t, testPoliciesOfANewerReleaseStay)
}

func testPoliciesOfANewerReleaseStay(t *testing.T) {
	const newer = "weir state 2\nof another layout"
	store, other := file.Open(volume.InMemory(t)), file.Open(volume.InMemory(t))
	if err := store.Put(t.Context(), []snapshot.Value{{Group: "c1/cluster", Name: "state", Data: []byte(newer)}}); err != nil {
		t.Fatal(err)
	}
	start(t, other, "c1", 1, hourStart).round(t)
	_, copied := snapshot.Copy(t.Context(), other, store, "c1")
	for what, err := range map[string]error{"a copy": copied, "a round": start(t, store, "c1", 1, hourStart).Round(t.Context())} {
		if !errors.As(err, new(*format.NewerError)) {
			t.Errorf("%s: %v, want a NewerError", what, err)
		}
	}
	if got, err := snapshot.State(t.Context(), store, "c1"); string(got) != newer {
		t.Errorf("the store has %q, %v; want %q", got, err, newer)
	}
}
