package replication_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/ring"
)

// A link is the owner of the partition and its replica.
type link struct {
	now            event.Time    // of the owner
	ahead          time.Duration // of the owner's clock from the replica's
	table          *ring.Table
	owner, replica side
}

func newLink(ahead time.Duration, replicaMemory int64) *link {
	l := &link{now: event.Time{Mono: 1e9, Now: 1e18}, ahead: ahead, table: ring.Empty(1)}
	l.owner = side{self: event.Process{ID: "a"}, store: bucket.NewStore(bucket.Config{Memory: 1 << 30})}
	l.replica = side{self: event.Process{ID: "b"}, store: bucket.NewStore(bucket.Config{Memory: replicaMemory})}
	l.table.Members = []ring.Member{{ID: "a"}, {ID: "b"}}
	l.table.Rows[partition] = ring.Row{Owner: 0, Replica: 1, Target: ring.None}
	for _, s := range []*side{&l.owner, &l.replica} {
		s.machine = replication.New(s.self, new(event.Defaults()), s.store)
		s.machine.Apply(l.now, l.table)
	}
	return l
}

// there returns the time at the replica.
func (l *link) there() event.Time {
	return event.Time{Mono: l.now.Mono, Now: l.now.Now - int64(l.ahead)}
}

// tick lets time pass, and sends all that is due. It reports whether any bucket was sent.
func (l *link) tick(d time.Duration, connected bool) (sent bool) {
	l.now.Mono += int64(d)
	l.now.Now += int64(d)
	if connected {
		l.owner.machine.Heard(l.now, l.replica.self)
		l.replica.machine.Compared(l.owner.self, l.ahead)
	}
	for sends := l.owner.machine.Flushes(l.now); len(sends) > 0 && connected; sends = l.owner.machine.Flushes(l.now) {
		for _, s := range sends {
			sent = sent || len(s.Flush.Frames) > 0
			l.owner.machine.Acked(l.now, s.To, l.replica.machine.Received(l.there(), l.owner.self, s.Flush))
		}
	}
	return sent
}

func (l *link) run(seconds int, connected bool) {
	for range 2 * seconds {
		l.tick(time.Second/2, connected)
	}
}

func (l *link) charge(partition, keys uint64) {
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 100, Period: time.Hour}, Version: 1, FailMode: bucket.FailLocal}
	var status [1]bucket.Status
	for k := range keys {
		h := k * 0x9e3779b97f4a7c15
		l.owner.store.Take(l.now.Now, []bucket.Charge{{Hash: bucket.Hash{Hi: h, Lo: h*bucket.Partitions + partition}, Rule: rule, Hits: 1}}, status[:])
	}
}

func TestRowKeepsItsTime(t *testing.T) {
	for _, tt := range []struct{ offset, ahead, jump time.Duration }{
		{0, 5 * time.Second, 0},
		{0, -5 * time.Second, 0},
		{3 * time.Second, -time.Second, 0}, // the row has moved before
		{0, -time.Millisecond, time.Millisecond},
		{0, -time.Hour, time.Hour},
	} {
		l := newLink(tt.ahead, 1<<20)
		l.owner.store.SetOffset(l.now.Now, partition, tt.offset)
		if l.tick(time.Second/2, true); tt.offset != 0 { // the others move right after their first flush
			l.run(60, true)
		}
		moved := *l.table
		moved.Rows[partition] = ring.Row{Owner: 1, Replica: ring.None, Target: ring.None, Since: 2}
		l.replica.machine.Apply(l.there(), &moved)
		if got := time.Duration(l.replica.store.Header(l.there().Now, partition).Time - l.owner.store.Header(l.now.Now, partition).Time); got != tt.jump {
			t.Errorf("%+v: the row's time jumps by %v", tt, got)
		}
	}
}

func TestFlushesArePacedByTheirCost(t *testing.T) {
	for keys, want := range map[uint64]time.Duration{100: 50 * time.Millisecond, 70_000: 400 * time.Millisecond} {
		l := newLink(0, 1<<30)
		l.run(1, true)
		l.charge(partition, keys)
		l.tick(time.Second, true)
		l.charge(partition, 1)
		got := 50 * time.Millisecond
		for !l.tick(50*time.Millisecond, true) && got < time.Second {
			got += 50 * time.Millisecond
		}
		if got != want {
			t.Errorf("after %d changes the next one is sent in %v, want %v", keys, got, want)
		}
	}
}

func TestLagIsTheAgeOfWhatIsMissing(t *testing.T) {
	l := newLink(0, 1<<20)
	l.run(1, true)
	for keys, want := range []time.Duration{0, 100 * time.Millisecond} {
		l.charge(partition, uint64(keys))
		l.tick(100*time.Millisecond, false)
		if got := l.owner.machine.Lag(l.now); got != want {
			t.Errorf("with %d changes on their way: lag %v, want %v", keys, got, want)
		}
	}
}

func TestLaggingReplicaIsNamed(t *testing.T) {
	l := newLink(0, 1<<18)
	expect := func(when string, want bool) {
		t.Helper()
		if got := slices.Contains(l.owner.machine.Lagging(l.now), l.replica.self); got != want {
			t.Errorf("%s: lagging %v, want %v", when, got, want)
		}
	}
	l.run(1, true)
	l.run(5, false)
	expect("after 5 s without an acknowledgement", false)
	l.run(3, false)
	expect("after 8 s", true)
	l.run(1, true)
	expect("a second after the link is back", false)
	l.charge(partition, 20_000)
	l.run(7, true)
	expect("with its memory full", true)
	if lag, stats := l.owner.machine.Lag(l.now), l.replica.machine.Stats(); lag < 6*time.Second || stats.NoRoom == 0 {
		t.Errorf("after 7 s without a copy: lag %v, %+v", lag, stats)
	}
}

// A process that ends is either not handed a row, or knows that it has to wait for it.
func TestHandOverToAProcessThatEnds(t *testing.T) {
	for name, accepted := range map[string]int{"it ends before the cut": 0, "it ends after the cut": 1} {
		t.Run(name, func(t *testing.T) {
			l := newLink(0, 1<<20)
			l.run(1, true)
			l.charge(partition, 10)
			if accepted == 0 {
				l.replica.machine.End()
			}
			for _, s := range l.owner.machine.HandOver(l.now, []replication.RowAt{{Partition: partition}}) {
				l.owner.machine.Acked(l.now, s.To, l.replica.machine.Received(l.now, l.owner.self, s.Flush))
			}
			l.replica.machine.End()
			l.tick(time.Second, true)
			if moves, expected := len(l.owner.machine.Moves(l.now)), l.replica.machine.Expected(); moves != accepted || expected != accepted {
				t.Fatalf("the owner asks for %d moves and the replica expects %d rows, want %d", moves, expected, accepted)
			}
			if state := l.owner.store.State(partition); (state == bucket.Cut) != (accepted == 1) {
				t.Errorf("the partition is %v at its owner", state)
			}
			if got := l.replica.store.Live(partition); got != 10 {
				t.Errorf("the replica has %d buckets, want 10", got)
			}
			moved := *l.table
			moved.Rows[partition] = ring.Row{Owner: 1, Replica: 0, Target: ring.None, Since: 2}
			if l.replica.machine.Apply(l.now, &moved); l.replica.machine.Expected() != 0 {
				t.Error("the new owner still expects the row")
			}
		})
	}
}

// BenchmarkCut stops 32 rows of 1,000 buckets each, until their replica has compared the digests.
func BenchmarkCut(b *testing.B) {
	l := newLink(0, 1<<30)
	table := *l.table
	for b.Loop() {
		b.StopTimer()
		next := table
		var named []replication.RowAt
		for p := range event.MaxHandOver { // a changed row takes the last cut back
			next.Rows[p] = ring.Row{Owner: 0, Replica: 1, Target: ring.None, Epoch: table.Rows[p].Epoch + 1}
			named = append(named, replication.RowAt{Partition: p, Epoch: next.Rows[p].Epoch})
		}
		table = next
		l.owner.machine.Apply(l.now, &next)
		l.replica.machine.Apply(l.now, &next)
		for p := range uint64(event.MaxHandOver) {
			l.charge(p, 1000)
		}
		l.run(1, true)
		b.StartTimer()
		for _, s := range l.owner.machine.HandOver(l.now, named) {
			l.owner.machine.Acked(l.now, s.To, l.replica.machine.Received(l.now, l.owner.self, s.Flush))
		}
		if got := len(l.owner.machine.Moves(l.now)); got != len(named) {
			b.Fatalf("%d rows are complete, want %d", got, len(named))
		}
	}
}
