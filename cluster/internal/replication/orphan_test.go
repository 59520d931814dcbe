package replication_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/ring"
)

// A row has no owner for a while if its owner is lost and all other members are leaving, as after a stop
// of the whole cluster. Its next owner must not take it for a new row, whose keys are fresh.
func TestRowWithoutAnOwnerTurnsCold(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := newPair(t)
		next := rapid.Int16Range(0, 1).Draw(t, "next owner")
		for _, owner := range []int16{ring.None, next} {
			p.change(&ring.Change{Rows: []ring.RowChange{{Partition: partition, Owner: owner, Replica: ring.None, Target: ring.None}}})
		}
		if h := p.sides[next].store.Header(p.now.Now, partition); h.ColdSince == 0 {
			t.Errorf("the row is not cold: %+v", h)
		}
	})
}
