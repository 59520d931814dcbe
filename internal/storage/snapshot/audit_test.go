package snapshot_test

import (
	"testing"
	"testing/synctest"

	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
	"github.com/weir-io/weir/internal/test/volume"
)

func TestDamageToNeighbouringPartitionsIsFoundSoon(t *testing.T) {
	synctest.Test(t, testDamageToNeighbouringPartitionsIsFoundSoon)
}

func testDamageToNeighbouringPartitionsIsFoundSoon(t *testing.T) {
	const owned, damaged, rounds = 200, 25, 10
	store := file.Open(volume.InMemory(t))
	n := startOwner(t, store, "c1", 1, hourStart, owned)
	n.round(t)
	for p := owned - damaged; p < owned; p++ {
		names, err := store.List(t.Context(), group(p))
		must(t, err)
		must(t, store.Put(t.Context(), []snapshot.Value{{Group: group(p), Name: names[0], Data: []byte("random")}}))
	}
	for range rounds {
		if err := n.Round(t.Context()); err != nil {
			return
		}
	}
	t.Errorf("%d rounds have not noticed that %d of %d copies are damaged", rounds, damaged, owned)
}
