package snapshot_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/ring"
)

var (
	oldKeys  = seal.New("old.key", keyring.Key{1})
	bothKeys = seal.New("both.key", keyring.Key{2}, keyring.Key{1})
	newKeys  = seal.New("new.key", keyring.Key{2})
)

// An owner with a new first key rewrites all its partitions, also those that are idle, and no count is lost.
func TestDataKeyIsTurnedOnAndRotated(t *testing.T) {
	stores(t, func(t *testing.T, open func() snapshot.Store) {
		for i, keys := range []*seal.Keys{nil, oldKeys, bothKeys, newKeys} {
			store := open()
			n := start(t, snapshot.Sealed(store, keys, "place"), "c1", ring.Epoch(i+1), hourStart+int64(i))
			n.round(t)
			if got := n.take(1, twenty(bucket.FixedWindow), 1); got != int64(20-i) {
				t.Errorf("keys %v: %d are left, want %d", keys, got, 20-i)
			}
			n.round(t)
			values := chunksIn(t, store)
			state, err := snapshot.State(t.Context(), store, "c1")
			must(t, err)
			values["state"] = string(state)
			for name, data := range values {
				if id, err := seal.KeyOf([]byte(data)); id != keys.First() || err != nil {
					t.Errorf("keys %v: %s has the key %q, %v", keys, name, id, err)
				}
			}
			if got, err := snapshot.KeysIn(t.Context(), store, "c1"); !maps.Equal(got, map[string]int{keys.First(): len(values)}) {
				t.Errorf("keys %v: KeysIn = %v, %v; want %d values of the first", keys, got, err, len(values))
			}
			if got, want := strings.Count(n.log.String(), "encrypted with the first data key"), min(i, 1); got != want {
				t.Errorf("keys %v: the end is logged %d times, want %d", keys, got, want)
			}
			must(t, n.Close(t.Context()))
		}
	})
}

// An owner that lacks the key of a copy says so, and leaves the copy to an owner that has it.
func TestCopyWithoutItsKeyStays(t *testing.T) { synctest.Test(t, testCopyWithoutItsKeyStays) }

func testCopyWithoutItsKeyStays(t *testing.T) {
	store := file.Open(volume.InMemory(t))
	first := start(t, snapshot.Sealed(store, oldKeys, "place"), "c1", 1, hourStart)
	first.take(1, twenty(bucket.FixedWindow), 5)
	first.round(t)
	stored := chunksIn(t, store)
	for _, keys := range []*seal.Keys{nil, newKeys} {
		n := start(t, snapshot.Sealed(store, keys, "place"), "c1", 2, hourStart+1)
		n.take(1, twenty(bucket.FixedWindow), 1)
		for range 2 {
			err := n.Round(t.Context())
			for _, want := range []string{fmt.Sprint(rows, " partitions wait"), "in place", "--data-key", oldKeys.First()} {
				if !seal.LacksKey(err) || !strings.Contains(err.Error(), want) {
					t.Fatalf("keys %v: a round gives %v, want %q", keys, err, want)
				}
			}
		}
		must(t, n.Close(t.Context()))
		state, err := snapshot.State(t.Context(), snapshot.Sealed(store, oldKeys, "place"), "c1")
		if !maps.Equal(chunksIn(t, store), stored) || string(state) != policies || n.metric(t, "weir_snapshot_refused_total", "") > 0 {
			t.Fatalf("keys %v: the store was changed, or copies were refused: %v", keys, err)
		}
	}
	last := start(t, snapshot.Sealed(store, bothKeys, "place"), "c1", 3, hourStart+2)
	last.round(t)
	if got := last.take(1, twenty(bucket.FixedWindow), 0); got != 15 {
		t.Errorf("%d are left with the key, want 15", got)
	}
}

// An owner without a key that was handed its partitions copies them, beside the copies that it cannot read.
func TestOwnerWithoutKeyKeepsEarlierCopies(t *testing.T) {
	synctest.Test(t, testOwnerWithoutKeyKeepsEarlierCopies)
}

func testOwnerWithoutKeyKeepsEarlierCopies(t *testing.T) {
	store := file.Open(volume.InMemory(t))
	start(t, snapshot.Sealed(store, oldKeys, "place"), "c1", 1, hourStart).round(t)
	plain := snapshot.Sealed(store, nil, "place")
	n := start(t, plain, "c1", 1, hourStart+1)
	for i := range n.owned {
		n.owned[i].Since = 2
	}
	if err := n.Round(t.Context()); !seal.LacksKey(err) {
		t.Errorf("a round gives %v, want a KeyError about the policies", err)
	}
	sum, err := snapshot.Examine(t.Context(), plain, "c1")
	if got := len(chunksIn(t, store)); err != nil || sum.Partitions != rows || got != 2*rows {
		t.Errorf("%+v, %v, %d chunks; want %d partitions with two copies each", sum, err, got, rows)
	}
}
