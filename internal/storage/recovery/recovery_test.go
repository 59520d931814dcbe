package recovery_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/ring"
)

const (
	partition = 7
	quota     = 1000
	origin    = int64(1e18)
)

var monthly = &bucket.Rule{
	Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: quota, Period: 30 * 24 * time.Hour}, Hash: bucket.Hash{Hi: 1}, Version: 1,
	ColdStart: bucket.ColdReplay,
}

// take charges a key, and returns how much of its quota it has used.
func take(s *bucket.Store, key uint64, hits int64) int64 {
	return quota - takeAt(s, origin, key, hits).Remaining
}

func takeAt(s *bucket.Store, now int64, key uint64, hits int64) bucket.Status {
	h := (key + 1) * 0x9e3779b97f4a7c15
	var status [1]bucket.Status
	s.Take(now, []bucket.Charge{{Hash: bucket.Hash{Hi: h, Lo: h*bucket.Partitions + partition}, Rule: monthly, Hits: hits}}, status[:])
	return status[0]
}

// copyOf returns a copy of the partition in which some keys were charged, after a loss at coldSince.
func copyOf(since ring.Epoch, asOf, coldSince int64, keys uint64, hits int64) recovery.Copy {
	s, h := bucket.NewStore(bucket.Config{Memory: 1 << 30}), bucket.Header{ColdSince: coldSince}
	s.SetHeader(partition, h)
	for k := range keys {
		takeAt(s, origin-100+10*int64(since)+asOf%10, k, hits)
	}
	return recovery.NewCopy(recovery.Stamp{Partition: partition, Since: since, AsOf: asOf, Header: h}, slices.Concat(s.Export(origin, partition)...))
}

// A world is the members a, b and c. a has just become the owner of the partition, cold, at epoch 9.
type world struct {
	now      event.Time
	store    *bucket.Store // of a
	table    *ring.Table
	machines map[event.Process]*recovery.Machine
	away     map[event.Process]bool
	copies   func() int // how often the next message arrives
}

var (
	a, b, c  = event.Process{ID: "a"}, event.Process{ID: "b"}, event.Process{ID: "c"}
	everyone = []event.Process{a, b, c}
)

const lostAt = origin - 10

func newWorld(memory int64) *world {
	w := &world{
		now: event.Time{Mono: 1e9, Now: origin}, store: bucket.NewStore(bucket.Config{Memory: memory}),
		machines: map[event.Process]*recovery.Machine{}, away: map[event.Process]bool{}, copies: func() int { return 1 },
	}
	w.store.SetHeader(partition, bucket.Header{ColdSince: lostAt})
	table := ring.Empty(9)
	table.Members = []ring.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	table.Rows[partition] = ring.Row{Owner: 0, Replica: ring.None, Target: ring.None, Since: 9}
	w.table = table
	for _, p := range everyone {
		w.machines[p] = recovery.New(p, w.store)
		w.machines[p].Apply(w.now, table)
	}
	return w
}

func (w *world) deliver(from event.Process, sends []recovery.Send) {
	for _, s := range sends {
		for range w.copies() {
			answer := w.machines[s.To].Asked(w.now, from, s.Ask)
			for n := w.copies(); n > 0 && answer != nil; n-- {
				w.deliver(from, w.machines[from].Answered(w.now, s.To, answer))
			}
		}
	}
}

func (w *world) run(d time.Duration) {
	const tick = 100 * time.Millisecond
	for range d / tick {
		w.now.Mono += int64(tick)
		for _, p := range everyone {
			others := slices.DeleteFunc(slices.Clone(everyone), func(o event.Process) bool { return o == p || w.away[o] || w.away[p] })
			w.deliver(p, w.machines[p].Tick(w.now, others, others))
		}
	}
}

func (w *world) wantUsed(t *testing.T, key uint64, want int64) {
	t.Helper()
	if got := take(w.store, key, 0); got != want {
		t.Errorf("key %d has used %d, want %d", key, got, want)
	}
}

func TestTheNewestCopyIsReplayed(t *testing.T) {
	const earlier = lostAt - 100
	for name, tt := range map[string]struct {
		a, b, c recovery.Copy
		want    int64 // with 5 hits since the loss
	}{
		"of the latest owner":    {a: copyOf(2, 9, 0, 1, 10), b: copyOf(4, 1, 0, 1, 20), c: copyOf(3, 9, 0, 1, 30), want: 25},
		"the owner's":            {b: copyOf(4, 1, 0, 1, 20), c: copyOf(4, 2, 0, 1, 21), want: 26},
		"its own":                {a: copyOf(4, 2, 0, 1, 10), b: copyOf(4, 1, 0, 1, 20), want: 15},
		"an empty one":           {b: copyOf(3, 1, 0, 1, 20), c: copyOf(4, 1, 0, 0, 0), want: 5},
		"both after two losses":  {b: copyOf(3, 1, 0, 1, 20), c: copyOf(4, 1, earlier, 1, 7), want: 32},
		"one after the same two": {a: copyOf(2, 1, 0, 1, 20), b: copyOf(3, 1, earlier, 1, 6), c: copyOf(4, 1, earlier, 1, 7), want: 32},
		"not one after the loss": {b: copyOf(3, 1, 0, 1, 20), c: copyOf(8, 1, lostAt, 1, 5), want: 25},
		"not of a later owner":   {b: copyOf(3, 1, 0, 1, 20), c: copyOf(10, 1, 0, 1, 30), want: 25},
		"not from the future":    {b: copyOf(3, 1, 0, 1, 20), c: copyOf(4, origin+int64(time.Hour), 0, 1, 30), want: 25},
		"not a malformed one":    {b: copyOf(3, 1, 0, 1, 20), c: recovery.NewCopy(recovery.Stamp{Partition: partition, Since: 4}, []byte("x")), want: 25},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(1 << 20)
			for i, held := range []recovery.Copy{tt.a, tt.b, tt.c} {
				if held.Since != 0 {
					w.machines[everyone[i]].Keep(held)
				}
			}
			take(w.store, 0, 5)
			w.run(time.Second)
			w.wantUsed(t, 0, tt.want)
			w.wantUsed(t, 1, 0)
		})
	}
}

func (w *world) wantCold(t *testing.T, want bool) {
	t.Helper()
	if got := takeAt(w.store, origin, 0, 0).Cold; got != want {
		t.Errorf("the verdict says cold: %v, want %v", got, want)
	}
}

func TestNewerCopyWinsWheneverItComes(t *testing.T) {
	for name, meanwhile := range map[string]func(*world){
		"at the same owner": func(*world) {},
		"at the next owner": func(w *world) {
			next := *w.table
			next.Epoch, next.Rows[partition].Owner, next.Rows[partition].Since = 10, 1, 10
			for _, p := range everyone {
				w.machines[p].Apply(w.now, &next)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(1 << 20)
			w.machines[b].Keep(copyOf(3, 1, 0, 2, 20))
			w.machines[c].Keep(copyOf(4, 2, 0, 3, 30))
			w.away[c] = true
			w.run(time.Minute)
			take(w.store, 0, 5)
			w.wantUsed(t, 0, 25)
			w.wantCold(t, true)
			meanwhile(w)
			w.away[c] = false
			w.run(2 * time.Second)
			for key, want := range []int64{35, 30, 30, 0} {
				w.wantUsed(t, uint64(key), want)
			}
			w.wantCold(t, false)
		})
	}
}

func TestSnapshotIsOneCopyAmongOthers(t *testing.T) {
	for name, tt := range map[string]struct {
		snapshot recovery.Copy
		want     int64
	}{
		"older":                     {copyOf(4, 1, 0, 1, 10), 25},
		"newer":                     {copyOf(4, 3, 0, 1, 30), 35},
		"of a later owner":          {copyOf(5, 1, 0, 1, 30), 35},
		"newer than a restored log": {copyOf(9, 3, 0, 1, 30), 35},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(1 << 20)
			owner := w.machines[a]
			owner.Configure(recovery.Options{Snapshots: true})
			owner.Keep(copyOf(4, 2, 0, 1, 20))
			w.run(2 * recovery.Patience) // the snapshot's store is down
			take(w.store, 0, 5)
			w.wantCold(t, true)
			owner.Snapshot(w.now, partition, 9, &tt.snapshot)
			w.run(time.Second)
			w.wantUsed(t, 0, tt.want)
			w.wantCold(t, false)
			if owner.NeedsSnapshot(partition) {
				t.Error("the snapshot is never written again")
			}
		})
	}
}

func TestRestartedNodeWaitsForMissingCounts(t *testing.T) {
	w := newWorld(1 << 20)
	w.machines[a].Configure(recovery.Options{Wait: time.Minute})
	w.machines[a].Loaded(w.now, []recovery.Copy{copyOf(3, 1, 0, 1, 20)})
	w.away[c] = true
	w.run(59 * time.Second)
	for _, p := range []event.Process{a, b} {
		if m := w.machines[p]; !m.Busy(w.now) || !slices.Equal(m.Awaited(), []string{"c"}) {
			t.Errorf("%v is busy: %v, for %v; want it to wait for c", p, m.Busy(w.now), m.Awaited())
		}
	}
	if w.run(2 * time.Second); w.machines[a].Busy(w.now) || w.machines[b].Busy(w.now) {
		t.Error("a node is still busy after the wait")
	}
}

// Nobody in reach has a copy, so nothing is awaited. The copy that comes an hour later is still taken.
func TestLateCopyIsTakenAndThenDropped(t *testing.T) {
	w := newWorld(1 << 20)
	w.machines[c].Keep(copyOf(4, 1, 0, 1, 30))
	w.away[c] = true
	if w.run(time.Second); w.machines[a].Busy(w.now) {
		t.Error("the owner is busy although no copy is on offer")
	}
	w.now.Mono += int64(time.Hour)
	w.away[c] = false
	w.run(2 * time.Second)
	w.wantUsed(t, 0, 30)
	if w.run(35 * time.Second); len(w.machines[c].Spares()) != 0 {
		t.Error("c keeps its copy although the owner has the counts")
	}
}

func TestNodeThatReadsItsDiskIsAwaited(t *testing.T) {
	w := newWorld(1 << 20)
	w.machines[a].Await()
	w.run(2 * recovery.Patience)
	w.machines[a].Loaded(w.now, []recovery.Copy{copyOf(4, 1, 0, 1, 30)})
	if !w.machines[a].Busy(w.now) {
		t.Error("a is not busy between reading its copy and the replay")
	}
	if w.run(time.Second); w.machines[a].Busy(w.now) {
		t.Error("a is busy after the replay")
	}
	w.wantUsed(t, 0, 30)
}

func TestLargeCopyCountsOnceOverABadLink(t *testing.T) {
	const keys = 20_000
	large := copyOf(4, 1, 0, keys, 30)
	for seed := range uint64(3) {
		w, r := newWorld(1<<30), rand.New(rand.NewPCG(seed, 1))
		w.copies = func() int { return r.IntN(3) }
		w.machines[c].Keep(large)
		take(w.store, 0, 5)
		w.run(20 * time.Second)
		w.wantUsed(t, 0, 35)
		w.wantUsed(t, keys-1, 30)
		if got := w.machines[a].Stats(); got != (recovery.Stats{Restored: 1, Buckets: keys}) {
			t.Errorf("seed %d: %+v, want one copy of %d buckets restored", seed, got, keys)
		}
	}
}

func TestCopyWithoutRoomIsTriedAgainAfterAChangeOfTheTable(t *testing.T) {
	const keys = 500
	w := newWorld(64 << 10)
	w.store.SetState(0, bucket.Shadow)
	if err := w.store.Import(0, copyOf(4, 1, 0, keys, 1).Buckets); err != nil {
		t.Fatal(err)
	}
	w.run(3 * time.Second)
	w.machines[c].Keep(copyOf(4, 1, 0, keys, 30))
	w.run(10 * time.Second)
	if got := w.machines[a].Stats(); got != (recovery.Stats{Refused: 1}) || w.machines[a].Busy(w.now) {
		t.Errorf("%+v, busy %v; want one refusal and nothing awaited", got, w.machines[a].Busy(w.now))
	}
	w.store.Clear(0)
	w.deliver(a, w.machines[a].Apply(w.now, w.table))
	w.run(3 * time.Second)
	for k := range uint64(keys) {
		w.wantUsed(t, k, 30)
	}
}

// The others have restarted while c was away with the counts from before an earlier loss.
func TestCopyThatWasColdLeavesRoomForALateOne(t *testing.T) {
	w := newWorld(1 << 20)
	w.machines[b].Keep(copyOf(4, 1, lostAt-100, 1, 7))
	w.machines[c].Keep(copyOf(3, 1, 0, 2, 20))
	w.away[c] = true
	w.run(2 * recovery.Patience)
	w.away[c] = false
	w.run(2 * time.Second)
	w.wantUsed(t, 0, 27)
	w.wantUsed(t, 1, 20)
}

func TestOutdatedCopyIsALastResort(t *testing.T) {
	for cHasOne, want := range map[bool]int64{true: 30, false: 20} {
		w, old := newWorld(1<<20), copyOf(3, 1, 0, 1, 20)
		old.Outdated = true
		w.machines[b].Keep(old)
		if cHasOne {
			w.machines[c].Keep(copyOf(4, 1, 0, 1, 30))
		}
		w.away[c] = true
		w.run(2 * recovery.Patience)
		w.away[c] = false
		w.run(2 * time.Second)
		w.wantUsed(t, 0, want)
		if h := w.store.Header(origin, partition); h.Replayed != cHasOne {
			t.Errorf("c has a copy: %v; the header is %+v", cHasOne, h)
		}
	}
}

func TestNodeThatStartsAwaitsAFailOver(t *testing.T) {
	w := newWorld(1 << 20)
	w.machines[c].Keep(copyOf(4, 1, 0, 1, 30))
	w.away[a] = true
	for _, busy := range []bool{true, false} {
		if w.run(6 * time.Second); w.machines[c].Busy(w.now) != busy {
			t.Errorf("at %v with a copy for an owner that is away: busy is not %v", time.Duration(w.now.Mono), busy)
		}
	}
}

func TestPartitionThatIsBeingHandedOverGetsItsCopyAfterwards(t *testing.T) {
	w := newWorld(1 << 20)
	w.machines[c].Keep(copyOf(4, 1, 0, 1, 30))
	w.store.SetState(partition, bucket.Cut)
	w.run(time.Second)
	w.store.SetState(partition, bucket.Serving)
	w.run(time.Second)
	w.wantUsed(t, 0, 30)
}

// b takes over from a, whose answers are late. A further owner could not merge the copy of a.
func TestPartitionStaysUntilItsFormerOwnerHasAnswered(t *testing.T) {
	for name, tt := range map[string]struct {
		late, flushed         time.Duration // flushed counts from 8 s before the takeover
		silent, leaving, want bool
	}{
		"a lives":            {late: 20 * time.Second, want: true},
		"a takes too long":   {late: 31 * time.Second},
		"a has crashed":      {late: 4 * time.Second, silent: true},
		"a has just flushed": {late: 4 * time.Second, flushed: 7 * time.Second, silent: true, want: true},
		"b is leaving":       {late: 4 * time.Second, leaving: true},
	} {
		w := newWorld(1 << 20)
		w.store.SetHeader(partition, bucket.Header{})
		w.machines[a].Keep(copyOf(9, origin, 0, 1, 30))
		w.machines[b].TakeOver(w.now, recovery.Stamp{Partition: partition, Since: 9, AsOf: origin - int64(8*time.Second-tt.flushed)})
		next := *w.table
		next.Epoch, next.Rows[partition].Owner, next.Rows[partition].Since = 10, 1, 10
		if tt.leaving {
			next.Members[1].State = ring.Leaving
		}
		w.machines[b].Apply(w.now, &next)
		w.machines[c].Apply(w.now, &next)
		w.away[a] = tt.silent
		w.run(time.Second)
		w.away[a] = true // its pings are lost too
		w.run(tt.late - time.Second)
		if got := w.machines[b].Expects(partition); got != tt.want {
			t.Errorf("%s: the partition is held back: %v, want %v", name, got, tt.want)
		}
		w.away[a] = false
		w.machines[a].Apply(w.now, &next)
		w.run(2 * time.Second)
		w.wantUsed(t, 0, 30)
		if w.machines[b].Expects(partition) {
			t.Errorf("%s: the partition is held back after the merge", name)
		}
	}
}
