package bucket_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

// nearRow is the partition of the keys that near returns.
const nearRow = 5

// loss is when it loses them.
var loss = at + 10

// coldRule returns a rule of 100 hits an hour.
func coldRule(a bucket.Algorithm, start bucket.ColdStart) *bucket.Rule {
	l := bucket.Limit{Algorithm: a, Count: 100, Period: time.Hour, MaxWait: -1}
	switch a {
	case bucket.TokenBucket, bucket.LeakyBucket:
		l.Burst = 100
	case bucket.Concurrency:
		l.Period, l.TTL = 0, time.Hour
	}
	r := rule(1, l, 1, bucket.FailLocal)
	r.ColdStart = start
	return r
}

// edited returns r after an edit.
func edited(r *bucket.Rule, edit func(*bucket.Rule)) *bucket.Rule {
	r = r.With(r.Limit)
	edit(r)
	return r
}

func warmSince(r *bucket.Rule, since int64) *bucket.Rule {
	return edited(r, func(r *bucket.Rule) { r.WarmSince = since })
}

func lostAt(when int64) *bucket.Store {
	s := newStore()
	s.SetHeader(nearRow, bucket.Header{Time: when, ColdSince: when})
	return s
}

// wantKey checks what the k-th key has left, and whether that rests on a supposition.
func wantKey(t *testing.T, what string, s *bucket.Store, now int64, k uint64, r *bucket.Rule, left int64, cold bool) {
	t.Helper()
	if got := peek(s, now, near(k), r); got.Remaining != left || got.Cold != cold || got.Degraded != 0 {
		t.Errorf("%v, cold start %d, %s: key %d has %d left, cold %v, degraded %d; want %d, %v, 0",
			r.Limit.Algorithm, r.ColdStart, what, k, got.Remaining, got.Cold, got.Degraded, left, cold)
	}
}

// replayInto gives to what a copy of from knows, with the losses of from.
func replayInto(t *testing.T, to, from *bucket.Store, now int64) {
	t.Helper()
	copied := coldCopy(t, from, now, nearRow)
	copied.SetHeader(nearRow, bucket.Header{ColdSince: from.Header(now, nearRow).Lost()})
	if _, err := to.Replay(now, nearRow, copied); err != nil {
		t.Fatal(err)
	}
}

func TestFreshAddsTheCopyOnce(t *testing.T) {
	for _, a := range everyAlgorithm {
		r, before, s := coldRule(a, bucket.ColdFresh), newStore(), lostAt(loss)
		take(before, at, near(1), r, 30)
		take(before, at, near(2), r, 100)
		wantKey(t, "lost", s, loss, 1, r, 100, true)
		for _, k := range []uint64{1, 3} {
			if got := take(s, loss, near(k), r, 5); !got.Allowed || !got.Cold {
				t.Errorf("%v: the first hits after the loss: %+v", a, got)
			}
		}
		wantKey(t, "charged", s, loss+1, 1, r, 95, true)
		replayInto(t, s, before, loss+2)
		for k, left := range map[uint64]int64{1: 65, 2: 0, 3: 95, 4: 100} {
			wantKey(t, "replayed", s, loss+3, k, r, left, false)
		}
	}
}

func TestStrictTrustsACompleteCopy(t *testing.T) {
	for start, left := range map[bucket.ColdStart]int64{bucket.ColdFresh: 100, bucket.ColdEmpty: 0} {
		r, s := coldRule(bucket.FixedWindow, start), lostAt(loss)
		r.PartitionMode = bucket.PartitionStrict
		wantKey(t, "lost", s, loss, 1, r, 0, true)
		replayInto(t, s, newStore(), loss+1)
		wantKey(t, "replayed", s, loss+2, 1, r, left, left == 0)
	}
}

func TestColdEndsWithItsEffect(t *testing.T) {
	for _, a := range everyAlgorithm {
		for _, start := range []bucket.ColdStart{bucket.ColdFresh, bucket.ColdHalf} {
			r, s := coldRule(a, start), lostAt(loss)
			end := r.Limit.Forgets(loss)
			take(s, end-1, near(1), r, 1)
			for k := range uint64(2) {
				if !peek(s, end-1, near(k), r).Cold || peek(s, end, near(k), r).Cold {
					t.Errorf("%v, cold start %d: key %d is not cold until %d, and no longer", a, start, k, end)
				}
			}
		}
	}
}

// A neutral bucket that began fresh takes no memory, and a copy replaces it as if it was forgotten.
func TestNeutralFreshBucketIsForgotten(t *testing.T) {
	r, before, s := coldRule(bucket.TokenBucket, bucket.ColdFresh), newStore(), lostAt(loss)
	take(before, at, near(1), r, 100)
	take(s, loss, near(1), r, 1)
	later := loss + int64(30*time.Minute)
	if n, _ := s.Digest(nearRow, later); n != 0 {
		t.Errorf("%d buckets are kept, want none", n)
	}
	replayInto(t, s, before, later)
	wantKey(t, "replayed", s, later, 1, r, 50, false)
}

func TestWarmGivesBackWhatWasSupposed(t *testing.T) {
	for _, a := range everyAlgorithm {
		for start, left := range map[bucket.ColdStart]int64{bucket.ColdFresh: 93, bucket.ColdHalf: 43, bucket.ColdReplay: 43} {
			r, first, s := coldRule(a, start), lostAt(loss), newStore()
			take(first, loss+1, near(1), r, 7)
			copyRow(t, first, s, loss+1, nearRow)
			wantKey(t, "warm before the loss", s, loss+2, 1, warmSince(r, loss-1), left, true)
			warm := warmSince(r, loss+2)
			for range 2 {
				wantKey(t, "warm", s, loss+3, 1, warm, 93, false)
				wantKey(t, "warm", s, loss+3, 2, warm, 100, false)
				take(s, loss+3, near(1), warm, 0) // the bucket learns of the declaration from a check
				wantKey(t, "asked by a node that is behind", s, loss+3, 1, r, 93, false)
			}
			wantKey(t, "lost again", lostAt(loss+4), loss+5, 1, warm, left+7, true)
		}
	}
}

// A bucket keeps the supposition with which it began, so that exactly that is taken out again.
func TestSuppositionOutlivesEdits(t *testing.T) {
	half, fresh := coldRule(bucket.FixedWindow, bucket.ColdHalf), coldRule(bucket.FixedWindow, bucket.ColdFresh)
	doubled := func(how bucket.Carry) *bucket.Rule {
		return edited(half, func(r *bucket.Rule) { r.Limit.Count, r.Version, r.Carry = 200, 2, how })
	}
	for name, c := range map[string]struct {
		from, to   *bucket.Rule
		cold, warm int64
	}{
		"half to fresh": {half, fresh, 43, 93},
		"fresh to half": {fresh, half, 93, 93},
		"additive":      {half, doubled(bucket.Additive), 143, 193},
		"proportional":  {half, doubled(bucket.Proportional), 86, 186},
	} {
		s := lostAt(loss)
		take(s, loss+1, near(1), c.from, 7)
		for _, r := range []*bucket.Rule{c.to, c.from, c.to} {
			peek(s, loss+2, near(1), r)
		}
		wantKey(t, name, s, loss+2, 1, c.to, c.cold, true)
		wantKey(t, name, s, loss+3, 1, warmSince(c.to, loss+3), c.warm, false)
	}
}

func TestSuppositionOutlivesARestart(t *testing.T) {
	for _, a := range everyAlgorithm {
		for start, left := range map[bucket.ColdStart]int64{bucket.ColdFresh: 90, bucket.ColdHalf: 40} {
			r, first, second := coldRule(a, start), lostAt(loss), lostAt(loss+5)
			take(first, loss+1, near(1), r, 7)
			take(second, loss+6, near(1), r, 3)
			replayInto(t, second, first, loss+7)
			wantKey(t, "restarted", second, loss+8, 1, r, left, true)
			wantKey(t, "warm", second, loss+9, 1, warmSince(r, loss+8), 90, false)
		}
	}
}

// A bucket that outlived a second loss has its hits already: a copy does not add them again.
func TestSecondLossAddsNothingTwice(t *testing.T) {
	r, first, stale := coldRule(bucket.FixedWindow, bucket.ColdFresh), lostAt(loss), newStore()
	take(first, loss+1, near(1), r, 7)
	copyRow(t, first, stale, loss+2, nearRow)
	stale.SetHeader(nearRow, bucket.Header{Time: loss + 5, ColdSince: loss + 5})
	replayInto(t, stale, first, loss+6)
	wantKey(t, "replayed", stale, loss+7, 1, r, 93, true)
}

func TestCopyOfBeforeAResetAddsNothing(t *testing.T) {
	r, before, s := coldRule(bucket.FixedWindow, bucket.ColdFresh), newStore(), lostAt(loss)
	take(before, at, near(1), r, 30)
	reset := edited(r, func(r *bucket.Rule) { r.Version, r.AfreshSince, r.Carry = 2, 2, bucket.Afresh })
	take(s, loss+1, near(1), reset, 5)
	replayInto(t, s, before, loss+2)
	wantKey(t, "replayed", s, loss+3, 1, reset, 95, false)
}

// Counts were lost twice. The copy from between the losses comes first, and the one from before them later.
func TestResumeLeavesRoomForAnOlderCopy(t *testing.T) {
	for a := bucket.TokenBucket; a <= bucket.Concurrency; a++ {
		for _, start := range []bucket.ColdStart{bucket.ColdFresh, bucket.ColdReplay} {
			r := coldRule(a, start)
			oldest, between, s := newStore(), lostAt(loss), lostAt(loss+10)
			for i, from := range []*bucket.Store{oldest, between, s} {
				hits := bucket.Charge{Hash: near(1), Rule: r, Hits: 10 >> i}
				from.Take(at+int64(10*i), []bucket.Charge{hits}, make([]bucket.Status, 1))
			}
			now := loss + 20
			if _, err := s.Resume(now, nearRow, between); err != nil {
				t.Fatal(err)
			}
			if h := s.Header(now, nearRow); h.ColdSince != loss || h.Replayed {
				t.Errorf("%v: the header is %+v, want it cold since the first loss", a, h)
			}
			if _, err := s.Replay(now, nearRow, oldest); err != nil {
				t.Fatal(err)
			}
			wantKey(t, a.String(), s, now, 1, r, 100-10-5-2, false)
			wantKey(t, a.String(), s, now, 2, r, 100, false)
		}
	}
}

func TestReplayKeepsABlock(t *testing.T) {
	r := edited(coldRule(bucket.FixedWindow, bucket.ColdFresh), func(r *bucket.Rule) { r.Limit.Block = 2 * time.Hour })
	before, s := newStore(), lostAt(loss)
	status := make([]bucket.Status, 1)
	for range 2 {
		before.Take(at, []bucket.Charge{{Hash: near(1), Rule: r, Hits: 60}}, status)
	}
	s.Take(loss, []bucket.Charge{{Hash: near(1), Rule: r, Hits: 1}}, status)
	if _, err := s.Replay(loss, nearRow, before); err != nil {
		t.Fatal(err)
	}
	if got := peek(s, loss, near(1), r); got.Allowed || got.RetryAfter <= time.Hour {
		t.Errorf("the key that was blocked gets %+v", got)
	}
}
