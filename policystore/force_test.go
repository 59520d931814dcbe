package policystore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/ring"
)

// A table with other members is saved at once, one with other rows only when moves pause.
func TestTableIsSavedWhenMovesPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Store{cfg: Config{OnTable: func(*ring.Table) {}}, tables: make(chan *ring.Table), unsaved: make(chan struct{}, 1)}
		s.table.Store(&ring.Table{})
		go s.deliver()
		defer close(s.tables)
		for i, step := range []struct {
			table *ring.Table
			wait  time.Duration // after the table
			saved bool
		}{
			{&ring.Table{Epoch: 1, MembersEpoch: 1}, 0, true},
			{&ring.Table{Epoch: 2, MembersEpoch: 1}, movesOver - 1, false},
			{&ring.Table{Epoch: 3, MembersEpoch: 1}, movesOver - 1, false},
			{&ring.Table{Epoch: 4, MembersEpoch: 1}, movesOver, true},
		} {
			s.tables <- step.table
			time.Sleep(step.wait)
			synctest.Wait()
			if saved := len(s.unsaved) > 0; saved != step.saved {
				t.Fatalf("step %d: saved = %t, want %t", i, saved, step.saved)
			}
			if step.saved {
				<-s.unsaved
			}
		}
	})
}
