package control

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/ring"
)

var self, owner = event.Process{ID: "a", Boot: 1}, event.Process{ID: "b", Boot: 1}

// tableWith returns a table of self and owner, in this order, with one row for partition 0.
func tableWith(epoch ring.Epoch, row ring.Row) *ring.Table {
	table := ring.Empty(epoch)
	table.Members = []ring.Member{{ID: self.ID, Boot: 1, State: ring.Up}, {ID: owner.ID, Boot: 1, State: ring.Up}}
	table.Rows[0] = row
	return table
}

// newReplica returns a plane that replicates partition 0 of owner in so many bytes. It is not started.
func newReplica(t *testing.T, memory int64, log io.Writer) *Plane {
	t.Helper()
	store := bucket.NewStore(bucket.Config{Memory: memory})
	p, err := New(Config{
		Self: self, Store: store, Overlay: overlay.New(store, 1<<20), Clock: clock.NewSystem(), Timings: event.Defaults(),
		Served: func() {}, Logger: slog.New(slog.NewTextHandler(log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	p.Apply(tableWith(1, ring.Row{Owner: 1, Replica: 0, Target: ring.None}))
	return p
}

// receiveCut hands a replica the whole of an empty partition 0, stopped for a hand-over.
func receiveCut(p *Plane) {
	p.receive(owner, &replication.Flush{Session: 1, Number: 1, Frames: []replication.Frame{{Begin: true, Filled: true, Cut: 1}}})
}

func TestFinishWaitsForAnAcknowledgedHandOver(t *testing.T) {
	for _, tt := range []struct {
		table, took time.Duration // until the table arrives, and until Finish returns
		warns       bool
	}{
		{320 * time.Millisecond, 350 * time.Millisecond, false}, // the next tick
		{time.Minute, time.Second, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			p, began := newReplica(t, 1<<20, &log), time.Now()
			receiveCut(p)
			commit := time.AfterFunc(tt.table, func() { p.Apply(tableWith(2, ring.Row{Owner: 0, Replica: 1, Target: ring.None, Since: 2})) })
			defer commit.Stop()
			p.Finish(t.Context())
			if took, warned := time.Since(began), strings.Contains(log.String(), "were not committed"); took != tt.took || warned != tt.warns {
				t.Errorf("table after %v: Finish took %v, warned %t; want %v, %t", tt.table, took, warned, tt.took, tt.warns)
			}
		})
	}
}

func TestNoCutIsAcceptedAfterFinish(t *testing.T) {
	p := newReplica(t, 1<<20, t.Output())
	p.Finish(t.Context())
	receiveCut(p)
	if got := p.core.Rows().Expected(); got != 0 {
		t.Errorf("%d cuts were accepted, want 0", got)
	}
}

// oneBucket returns the entries of a partition 0 that has one bucket.
func oneBucket(now int64) []byte {
	store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 10, Period: time.Hour}, Version: 1}
	store.Capture(0, 0, true)
	store.Take(now, []bucket.Charge{{Hash: bucket.Hash{Hi: 1}, Rule: rule, Hits: 1}}, make([]bucket.Status, 1))
	entries, _ := store.Changes(now, 0, 0, nil, 1<<10)
	return entries
}

func TestReplicaWithoutMemoryWarnsOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		p := newReplica(t, 0, &log)
		entries := oneBucket(p.Now().Now)
		for i, s := range []struct {
			wait    time.Duration
			entries []byte
			want    int // warnings so far
		}{
			{0, nil, 0}, // an empty copy needs no memory
			{0, entries, 1},
			{59 * time.Second, entries, 1},
			{time.Second, entries, 2},
			{time.Hour, nil, 2},
		} {
			time.Sleep(s.wait)
			p.receive(owner, &replication.Flush{Session: 1, Number: uint64(i + 1), Frames: []replication.Frame{{Begin: true, Entries: s.entries}}})
			if got := strings.Count(log.String(), `WARN msg="this node has no memory for the copies`); got != s.want {
				t.Errorf("step %d: %d warnings, want %d", i, got, s.want)
			}
		}
	})
}
