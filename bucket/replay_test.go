package bucket_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/errtest"
)

// coldCopy returns a store that has what a cold copy of a partition says.
func coldCopy(t fataler, of *bucket.Store, now int64, row int) *bucket.Store {
	t.Helper()
	read := newStore()
	read.SetState(row, bucket.Shadow)
	of.Capture(row, bucket.ColdCopy, true)
	for more := true; more; {
		var changes []byte
		changes, _, more = of.ColdChanges(now, row, nil, 1000)
		if err := read.Import(row, changes); err != nil {
			t.Fatalf("import a cold copy: %v", err)
		}
	}
	return read
}

// A partition that lost its buckets and gets them back from a cold copy goes on like one
// that never lost them, whatever was charged in between. A token or leaky bucket that stood
// empty in between may know less room, never more.
func TestReplay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := limits().Draw(t, "limit")
		r := rule(1, l, 1, bucket.FailLocal)
		r.ColdStart = bucket.ColdReplay
		k, now := key(1), at
		row := k.Partition()
		wait := func(most int64) { now += rapid.Int64Range(0, most).Draw(t, "wait") }
		hits := func() int64 { return rapid.Int64Range(0, max(l.Most()/2, 1)).Draw(t, "hits") }

		spared := newStore()
		for range rapid.IntRange(0, 8).Draw(t, "charges before") {
			wait(length(l) / 4)
			take(spared, now, k, r, hits())
		}
		copied := coldCopy(t, spared, now, row)
		wait(length(l) / 4)
		restarted := newStore()
		restarted.SetHeader(row, bucket.Header{Time: now, ColdSince: now})
		for range rapid.IntRange(0, 4).Draw(t, "charges between") {
			wait(length(l) / 50)
			now++ // not at the moment of the loss
			n := hits()
			switch {
			case !take(restarted, now, k, r, n).Allowed:
			case l.Algorithm != bucket.Concurrency:
				adjust(spared, now, r, n, bucket.Report)
			case !take(spared, now, k, r, n).Allowed:
				t.Skip("more permits than there are cannot be told to the other store")
			}
		}
		if _, err := restarted.Replay(now, row, copied); err != nil {
			t.Fatal(err)
		}
		for range 5 {
			want, got := peek(spared, now, k, r), peek(restarted, now, k, r)
			exact := l.Algorithm != bucket.TokenBucket && l.Algorithm != bucket.LeakyBucket && take(spared, now, k, r, 0).Allowed
			if got.Remaining > want.Remaining || exact && got != want {
				t.Fatalf("after the replay %+v, want %+v", got, want)
			}
			wait(length(l) / 4)
		}
	})
}

// lossy returns a store whose partition of k lost its buckets at a moment, a rule for it, and
// what a cold copy knows: 7 of 10 hits an hour were used by each of some keys.
func lossy(t fataler, start bucket.ColdStart, used ...bucket.Hash) (s *bucket.Store, r *bucket.Rule, copied *bucket.Store) {
	r = rule(1, bucket.Limit{Algorithm: bucket.SlidingLog, Count: 10, Period: time.Hour}, 1, bucket.FailLocal)
	r.ColdStart = start
	before := newStore()
	for _, k := range used {
		take(before, at, k, r, 7)
	}
	row := used[0].Partition()
	copied = coldCopy(t, before, at+1, row)
	s = newStore()
	s.SetHeader(row, bucket.Header{Time: at + 10, ColdSince: at + 10})
	return s, r, copied
}

// near returns the i-th key of a partition.
func near(i uint64) bucket.Hash {
	k := key(i)
	return bucket.Hash{Hi: k.Hi, Lo: k.Lo<<10 | 5}
}

// Keys that a copy lacks start as their rule's ColdStart says: fresh with ColdReplay,
// since that trusts the copy.
func TestReplayOfUnknownKeys(t *testing.T) {
	for start, want := range map[bucket.ColdStart]int64{bucket.ColdReplay: 10, bucket.ColdHalf: 5, bucket.ColdEmpty: 0} {
		s, r, copied := lossy(t, start, near(1))
		take(s, at+20, near(2), r, 2)
		if n, err := s.Replay(at+30, near(1).Partition(), copied); err != nil || n != 1 {
			t.Fatalf("Replay = %d, %v", n, err)
		}
		if got := peek(s, at+40, near(1), r).Remaining; got != 3 {
			t.Errorf("%d: a key of the copy has %d left, want 3", start, got)
		}
		if got := peek(s, at+40, near(2), r).Remaining; got != max(want-2, 0) {
			t.Errorf("%d: a key charged since the loss has %d left, want %d", start, got, max(want-2, 0))
		}
		if got := peek(s, at+40, near(3), r).Remaining; got != want {
			t.Errorf("%d: an unknown key has %d left, want %d", start, got, want)
		}
	}
}

// A copy changes nothing that a partition knows: neither one that lost nothing, nor one that
// was replayed, nor keys that were there when others were lost or have been reset since.
func TestReplayChangesNothingKnown(t *testing.T) {
	row := near(1).Partition()
	s, r, copied := lossy(t, bucket.ColdReplay, near(1), near(2), near(3))
	s.SetHeader(row, bucket.Header{})
	take(s, at, near(1), r, 1)
	s.SetHeader(row, bucket.Header{Time: at + 10, ColdSince: at + 10})
	take(s, at+20, near(2), r, 1)
	s.Reset(at+20, &bucket.Charge{Hash: near(2), Rule: r})
	for i := range 3 {
		if _, err := s.Replay(at+30, row, copied); (err != nil) != (i > 0) || i > 0 && !errors.Is(err, bucket.ErrKnown) {
			t.Fatalf("replay %d: %v", i+1, err)
		}
		for k, want := range []int64{0, 9, 10, 3} {
			if got := peek(s, at+40, near(uint64(k)), r).Remaining; k > 0 && got != want {
				t.Errorf("replay %d: key %d has %d left, want %d", i+1, k, got, want)
			}
		}
	}
	warm := newStore()
	if _, err := warm.Replay(at+30, row, copied); !errors.Is(err, bucket.ErrKnown) {
		t.Errorf("replay of a partition that lost nothing: %v", err)
	}
	warm.SetHeader(row, bucket.Header{ColdSince: at + 10})
	warm.SetState(row, bucket.Cut)
	if _, err := warm.Replay(at+30, row, copied); !errtest.Contains(err, "it is cut") {
		t.Errorf("a partition that is handed over was replayed, or the error is wrong: %v", err)
	}
}

// A partition that loses its buckets a second time trusts no copy of before.
func TestReplayTravels(t *testing.T) {
	row := near(1).Partition()
	s, r, copied := lossy(t, bucket.ColdReplay, near(1))
	take(s, at+20, near(2), r, 2)
	next := newStore()
	copyRow(t, s, next, at+25, row)
	if _, err := next.Replay(at+30, row, copied); err != nil {
		t.Fatal(err)
	}
	if one, two := peek(next, at+40, near(1), r).Remaining, peek(next, at+40, near(2), r).Remaining; one != 3 || two != 8 {
		t.Errorf("moved before its replay: %d and %d are left, want 3 and 8", one, two)
	}
	last := newStore()
	copyRow(t, next, last, at+50, row)
	if got := peek(last, at+60, near(9), r).Remaining; got != 10 {
		t.Errorf("moved after its replay: an unknown key has %d left, want 10", got)
	}
}

// The charges that Used returns add a store's hits to those of another store.
func TestUsed(t *testing.T) {
	from, to := newStore(), newStore()
	for i, a := range everyAlgorithm {
		r := rule(uint64(i), hundred(a), 1, bucket.FailLocal)
		take(from, at, near(1), r, 60)
		take(to, at, near(1), r, 10)
	}
	charges, permits := from.Used(at, near(1).Partition())
	if len(charges) != len(everyAlgorithm)-1 || permits != 1 {
		t.Fatalf("%d charges, %d buckets of permits", len(charges), permits)
	}
	to.Take(at, charges, make([]bucket.Status, len(charges)))
	for i, a := range everyAlgorithm {
		want := int64(30)
		if a == bucket.Concurrency {
			want = 90
		}
		if got := peek(to, at, near(1), rule(uint64(i), hundred(a), 1, bucket.FailLocal)).Remaining; got != want {
			t.Errorf("%v: %d are left, want %d", a, got, want)
		}
	}
	if later, _ := from.Used(at+int64(2*time.Hour), near(1).Partition()); len(later) != 0 {
		t.Errorf("%d buckets count after their time", len(later))
	}
}

// Tables grow ahead of their need while memory is plentiful. The first ones that are restored must not take what the last need.
func TestANearlyFullStoreIsRestoredWhole(t *testing.T) {
	full := bucket.NewStore(bucket.Config{Memory: 8 << 20})
	r := rule(1, bucket.Limit{Algorithm: bucket.FixedWindow, Count: 10, Period: time.Hour}, 1, bucket.FailLocal)
	random := rand.New(rand.NewPCG(1, 2))
	for range 112_000 {
		take(full, at, bucket.Hash{Hi: random.Uint64(), Lo: random.Uint64()}, r, 1)
	}
	restarted := bucket.NewStore(bucket.Config{Memory: full.Usage().Bytes * 102 / 100}) // 1 % is the reserve
	for row := range bucket.Partitions {
		restarted.SetHeader(row, bucket.Header{Time: at, ColdSince: at})
		if _, err := restarted.Replay(at, row, coldCopy(t, full, at, row)); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := restarted.Usage(), full.Usage(); got.Buckets != want.Buckets {
		t.Errorf("restored %+v, want the buckets of %+v", got, want)
	}
}

// A caller takes 90 of 100 hits per minute before the loss, and 45 more after 30 s. An exact bucket then has 15 left.
func TestReplayAddsWhatIsLeftOfAnOpenBacklog(t *testing.T) {
	r := rule(1, bucket.Limit{Algorithm: bucket.TokenBucket, Count: 100, Period: time.Minute, Burst: 100}, 1, bucket.FailLocal)
	r.ColdStart, r.PartitionMode = bucket.ColdFresh, bucket.PartitionOpen
	k, now := key(1), at
	before, restarted := newStore(), newStore()
	take(before, now, k, r, 90)
	copied := coldCopy(t, before, now, k.Partition())
	restarted.SetHeader(k.Partition(), bucket.Header{Time: now, ColdSince: now})
	now += int64(30 * time.Second)
	take(restarted, now, k, r, 45)
	if _, err := restarted.Replay(now, k.Partition(), copied); err != nil {
		t.Fatal(err)
	}
	if got := peek(restarted, now, k, r); got.Remaining != 15 {
		t.Errorf("got %+v, want 15 remaining", got)
	}
}
