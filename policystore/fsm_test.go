package policystore

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

// An entry that panics is skipped and counted, and the entries after it are applied.
func TestPanicIsQuarantined(t *testing.T) { bubble.Run(t, testPanicIsQuarantined) }

func testPanicIsQuarantined(t *testing.T) {
	m := &machine{log: slog.New(slog.DiscardHandler), tables: make(chan *ring.Table, 64), recompile: make(chan struct{}, 1), unsaved: make(chan struct{}, 1)}
	st := state.New()
	st.Table = &ring.Table{Members: make([]ring.Member, 1)}
	st.Table.Rows[0].Owner = 7 // no entry makes such a table
	m.applied.Store(st)
	poison, err := state.TableEntry(&ring.Change{Members: members("n1")})
	if err != nil {
		t.Fatal(err)
	}
	res, ok := m.Apply(&raft.Log{Index: 5, Data: poison}).(Result)
	if !ok || !errors.Is(res.Err(), state.ErrQuarantined) || m.quarantined.Load() != 1 || m.applied.Load() != st {
		t.Errorf("result %v, %d quarantined", res, m.quarantined.Load())
	}
	first, err := nameCluster()
	if err != nil {
		t.Fatal(err)
	}
	if res := m.Apply(&raft.Log{Index: 6, Data: first}).(Result); res.Err() != nil {
		t.Errorf("the entry after it: %v", res.Err())
	}
}
