package bucket_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/errtest"
)

// A mover keeps a copy of a world's store and now and then puts it in the store's place,
// as owner and replica do. The copy must continue from every decision of the store.
type mover struct {
	*world
	copy *bucket.Store
	rows []int // partitions that charges reach
}

func newMover() *mover {
	m := &mover{world: newWorld(), rows: []int{5, 6}}
	// Few partitions of many keys: their slots grow, shrink and move.
	m.keys, m.shadows = nil, nil
	for i := range uint64(30) {
		k := key(i)
		m.keys = append(m.keys, bucket.Hash{Hi: k.Hi, Lo: k.Lo<<10 | 5 + i%2})
		m.shadows = append(m.shadows, bucket.Hash{Hi: k.Lo, Lo: k.Hi<<10 | 5 + i%2})
	}
	m.follow()
	return m
}

// follow makes an empty copy that is yet to be filled.
func (m *mover) follow() {
	m.copy = newStore()
	for _, p := range m.rows {
		m.copy.SetState(p, bucket.Shadow)
		m.copy.SetHeader(p, m.store.Header(m.now, p))
		m.store.Capture(p, 0, true)
	}
}

// flush sends some changes, in pieces of any size.
func (m *mover) flush(t *rapid.T) {
	for _, p := range m.rows {
		if rapid.Bool().Draw(t, "skip") {
			continue
		}
		changes, _ := m.store.Changes(m.now, p, 0, nil, rapid.IntRange(0, 2000).Draw(t, "bytes"))
		if err := m.copy.Import(p, changes); err != nil {
			t.Fatalf("import %d bytes: %v", len(changes), err)
		}
	}
}

// handOver makes the copy the store, and follows it with a new copy.
func (m *mover) handOver(t *rapid.T) {
	for _, p := range m.rows {
		m.store.SetState(p, bucket.Cut)
		header := m.store.Header(m.now, p)
		for more := true; more; {
			var changes []byte
			changes, more = m.store.Changes(m.now, p, 0, nil, 500)
			if err := m.copy.Import(p, changes); err != nil {
				t.Fatalf("import the last changes: %v", err)
			}
		}
		m.copy.SetHeader(p, header)
		buckets, sum := m.store.Digest(p, header.Time)
		if copied, copySum := m.copy.Digest(p, header.Time); copied != buckets || copySum != sum {
			t.Fatalf("partition %d: the copy has %d buckets of digest %x, want %d of %x", p, copied, copySum, buckets, sum)
		}
		m.copy.SetState(p, bucket.Serving)
	}
	m.store = m.copy
	m.follow()
}

// A store that is copied while it decides, by a fill and by its changes, can be replaced
// by the copy at any time: nothing taken is forgotten and nothing is taken twice, and
// receipts stay good.
func TestMovesLoseNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newMover()
		actions := m.actions()
		actions["flush"] = m.flush
		actions["hand over"] = m.handOver
		actions["fill anew"] = func(*rapid.T) { m.follow() }
		t.Repeat(actions)
	})
}

// Every kind of state survives a copy, with the largest numbers too.
func TestEveryStateTravels(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := limits().Draw(t, "limit")
		l.Block = time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "block"))
		r := rule(1, l, bucket.PolicyVersion(rapid.Uint64().Draw(t, "version")), bucket.FailOpen)
		owner, replica := newStore(), newStore()
		k, now := key(1), at
		row := k.Partition()
		for range rapid.IntRange(1, 20).Draw(t, "takes") {
			now += rapid.Int64Range(0, length(l)/4).Draw(t, "wait")
			take(owner, now, k, r, rapid.Int64Range(0, max(l.Most(), 1)).Draw(t, "hits"))
		}
		if rapid.IntRange(0, 4).Draw(t, "reset") == 0 {
			owner.Reset(now, &bucket.Charge{Hash: k, Rule: r})
		}
		copyRow(t, owner, replica, now, row)
		for range 5 {
			n := rapid.Int64Range(0, max(l.Most(), 1)).Draw(t, "hits")
			want, got := take(owner, now, k, r, n), take(replica, now, k, r, n)
			if l.Algorithm == bucket.Concurrency {
				want.Receipt, got.Receipt = 0, 0 // random
			}
			if got != want {
				t.Fatalf("%d hits of the copy: %+v, want %+v", n, got, want)
			}
			now += rapid.Int64Range(0, length(l)).Draw(t, "wait")
		}
	})
}

// copyRow copies a partition that is not being charged.
func copyRow(t fataler, from, to *bucket.Store, now int64, row int) {
	t.Helper()
	to.SetState(row, bucket.Shadow)
	to.SetHeader(row, from.Header(now, row))
	from.Capture(row, 0, true)
	for more := true; more; {
		var changes []byte
		changes, more = from.Changes(now, row, 0, nil, 100_000)
		if len(changes) > 256<<10 {
			t.Fatalf("%d bytes at once", len(changes))
		}
		if err := to.Import(row, changes); err != nil {
			t.Fatalf("import: %v", err)
		}
	}
	from.Capture(row, 0, false)
	to.SetState(row, bucket.Serving)
}

// A partition that does not serve decides nothing and changes nothing.
func TestStoppedPartitions(t *testing.T) {
	for _, state := range []bucket.PartitionState{bucket.Cut, bucket.Frozen, bucket.Shadow} {
		s, r := newStore(), rule(1, bucket.Limit{Algorithm: bucket.Concurrency, Count: 5, TTL: time.Hour}, 1, bucket.FailLocal)
		held := take(s, at, key(1), r, 2)
		s.SetState(key(1).Partition(), state)
		before, sum := s.Digest(key(1).Partition(), at)
		one := []bucket.Charge{{Hash: key(1), Rule: r, Hits: 1}}
		two := append(one, bucket.Charge{Hash: key(2), Rule: r, Hits: 1})
		status := make([]bucket.Status, 2)
		for _, charges := range [][]bucket.Charge{one, two} {
			if allowed, in := s.Take(at, charges, status); allowed || in != state {
				t.Errorf("take of %d charges in a %v partition: %v, %v", len(charges), state, allowed, in)
			}
			if allowed, in := s.Peek(at, charges, status); allowed || in != state {
				t.Errorf("peek of %d charges in a %v partition: %v, %v", len(charges), state, allowed, in)
			}
		}
		if status[0] != (bucket.Status{}) {
			t.Errorf("a status was written: %+v", status[0])
		}
		if back, in := s.Refund(at, &bucket.Charge{Hash: key(1), Rule: r, Hits: 2}, held.Receipt); back || in != state {
			t.Errorf("refund in a %v partition: %v, %v", state, back, in)
		}
		if n, in := s.Release(at, &one[0], held.Receipt); n != 0 || in != state {
			t.Errorf("release in a %v partition: %v, %v", state, n, in)
		}
		if in := s.Reset(at, &one[0]); in != state {
			t.Errorf("reset in a %v partition: %v", state, in)
		}
		if after, sumAfter := s.Digest(key(1).Partition(), at); after != before || sumAfter != sum {
			t.Errorf("a %v partition changed", state)
		}
		if got := peek(s, at, key(2), r).Remaining; got != 5 {
			t.Errorf("%d remain of the neighbour's, want 5: nothing was to be taken", got)
		}
	}
}

// Only a shadow may be written from outside, and malformed bytes change nothing.
func TestImportRefuses(t *testing.T) {
	from, r := newStore(), rule(1, tenAnHour, 1, bucket.FailLocal)
	row := key(1).Partition()
	from.Capture(row, 0, true)
	take(from, at, key(1), r, 3)
	changes, _ := from.Changes(at, row, 0, nil, 1000)
	to := newStore()
	if err := to.Import(row, changes); !errtest.Contains(err, "it is serving, not a replica") {
		t.Errorf("a partition that serves was written, or the error is wrong: %v", err)
	}
	to.SetState(row, bucket.Shadow)
	for n := 1; n < len(changes); n++ {
		if err := to.Import(row, changes[:n]); !errors.Is(err, bucket.ErrMalformed) {
			t.Fatalf("the first %d of %d bytes: %v", n, len(changes), err)
		}
	}
	if u := to.Usage(); u.Buckets != 0 {
		t.Errorf("malformed bytes left %+v", u)
	}
	tiny := bucket.NewStore(bucket.Config{Memory: 100})
	tiny.SetState(row, bucket.Shadow)
	if err := tiny.Import(row, changes); !errors.Is(err, bucket.ErrNoRoom) {
		t.Errorf("no memory: %v", err)
	}
	if u := tiny.Usage(); u.Buckets != 0 {
		t.Errorf("no memory left %+v", u)
	}
}

// Long logs are not copied at every change, but at a cut they are.
func TestLongLogsArePaced(t *testing.T) {
	s, r := newStore(), rule(1, bucket.Limit{Algorithm: bucket.SlidingLog, Count: 10_000, Period: time.Hour}, 1, bucket.FailLocal)
	row, now := key(1).Partition(), at
	s.Capture(row, 0, true)
	hit := func(n int) {
		for range n {
			now++
			take(s, now, key(1), r, 1)
		}
	}
	read := func() int {
		changes, more := s.Changes(now, row, 0, nil, 1<<20)
		if more {
			t.Error("something is left")
		}
		return len(changes)
	}
	hit(9000)
	if n := read(); n < 9000 || n > 256<<10 {
		t.Errorf("a log of 9,000 takes %d bytes", n)
	}
	hit(1)
	if n := read(); n != 0 {
		t.Errorf("%d bytes at once after", n)
	}
	now += int64(400 * time.Millisecond)
	if n := read(); n < 9000 {
		t.Errorf("%d bytes 400 ms later, want the log", n)
	}
	hit(1)
	s.SetState(row, bucket.Cut)
	if n := read(); n < 9000 {
		t.Errorf("%d bytes at the cut, want the log", n)
	}
}

// A partition that lost keys gives an unknown one half of its limit, or nothing, until
// what it may have taken would be over. Known keys stay as they are, also if unused.
func TestColdPartition(t *testing.T) {
	for _, a := range everyAlgorithm {
		for _, start := range []bucket.ColdStart{0, bucket.ColdHalf, bucket.ColdEmpty} {
			t.Run(fmt.Sprintf("%v %d", a, start), func(t *testing.T) {
				s, r := newStore(), rule(1, sized(hundred(a), 11), 1, bucket.FailLocal)
				r.ColdStart = start
				row := key(1).Partition()
				known := take(s, at, key(1), r, 4)
				serving(s.Refund(at, &bucket.Charge{Hash: key(1), Rule: r, Hits: 4}, known.Receipt))
				s.SetHeader(row, bucket.Header{Time: at, ColdSince: at})
				want := int64(5)
				if start == bucket.ColdEmpty {
					want = 0
				}
				unknown := bucket.Hash{Hi: 7, Lo: uint64(row)}
				if got := peek(s, at, unknown, r).Remaining; got != want {
					t.Errorf("%d remain of an unknown key, want %d", got, want)
				}
				if got := take(s, at, unknown, r, want); got.Remaining != 0 {
					t.Errorf("%+v after taking all %d", got, want)
				}
				if got := take(s, at, unknown, r, 1); got.Allowed {
					t.Errorf("more than %d: %+v", want, got)
				}
				for i := range uint64(40) { // the clock hand comes round
					take(s, at, bucket.Hash{Hi: (i + 9) << 40, Lo: uint64(row)}, r, 0)
					take(s, at, bucket.Hash{Hi: (i + 9) << 40, Lo: uint64(row)}, r, 1)
				}
				if got := peek(s, at, key(1), r).Remaining; got != 11 {
					t.Errorf("%d remain of a known key, want 11", got)
				}
				if got := peek(s, at+int64(3*time.Hour), bucket.Hash{Hi: 8, Lo: uint64(row)}, r).Remaining; got != 11 {
					t.Errorf("%d remain of an unknown key after three hours, want 11", got)
				}
			})
		}
	}
}

// A partition's time is the caller's plus an offset that shrinks; it never goes back.
func TestPartitionTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, row := newStore(), 3
		now := at
		offset := rapid.Int64Range(-int64(time.Minute), int64(time.Minute)).Draw(t, "offset")
		s.SetOffset(now, row, time.Duration(offset))
		if got := s.Header(now, row).Time; got != now+offset {
			t.Fatalf("time %d, want %d", got, now+offset)
		}
		last := now + offset
		for range 20 {
			now += rapid.Int64Range(0, int64(24*time.Hour)).Draw(t, "wait")
			got := s.Header(now, row).Time
			if got < last || got < now && offset > 0 || got > now && offset < 0 || max(got-now, now-got) > max(offset, -offset) {
				t.Fatalf("time %d at %d with offset %d, %d before", got, now, offset, last)
			}
			last = got
		}
		now = at + 2001*max(offset, -offset)
		if got := s.Header(now, row).Time; got != now {
			t.Errorf("an offset of %v is still there after 2000 times as long: %d", time.Duration(offset), got-now)
		}
	})
	s, r := newStore(), rule(1, bucket.Limit{Algorithm: bucket.FixedWindow, Count: 5, Period: time.Minute}, 1, bucket.FailLocal)
	s.SetOffset(at, key(1).Partition(), 20*time.Second)
	if got := take(s, at, key(1), r, 1).Reset; got != 40*time.Second {
		t.Errorf("the window of a minute ends in %v, want 40s: its time is 20s ahead", got)
	}
}

// A refusal by a limit that blocks refuses the key for as long as the limit says.
func TestBlock(t *testing.T) {
	r := rule(1, bucket.Limit{Algorithm: bucket.SlidingLog, Count: 30, Period: time.Minute, Block: 10 * time.Minute}, 1, bucket.FailLocal)
	s, status := newStore(), make([]bucket.Status, 2)
	sec := int64(time.Second)
	take(s, at, key(1), r, 30)
	if got := peek(s, at+10*sec, key(1), r); got.Allowed || got.RetryAfter != 50*time.Second {
		t.Errorf("a peek blocks nothing: %+v", got)
	}
	if got := take(s, at+20*sec, key(1), r, 1); got.Allowed || got.RetryAfter != 10*time.Minute || got.Reset != 10*time.Minute {
		t.Errorf("the first refusal: %+v, want to wait for 10 minutes", got)
	}
	if got := take(s, at+320*sec, key(1), r, 1); got.Allowed || got.RetryAfter != 5*time.Minute || got.Remaining != 0 {
		t.Errorf("a refusal 5 minutes later renews nothing: %+v", got)
	}
	if got := take(s, at+620*sec, key(1), r, 1); !got.Allowed || got.Remaining != 29 {
		t.Errorf("10 minutes after the refusal: %+v", got)
	}
	// Together with another limit, only the one that refuses blocks.
	other := rule(2, bucket.Limit{Algorithm: bucket.FixedWindow, Count: 100, Period: time.Hour, Block: time.Hour}, 1, bucket.FailLocal)
	both := []bucket.Charge{{Hash: key(2), Rule: r, Hits: 20}, {Hash: key(2), Rule: other, Hits: 20}}
	serving(s.Take(at, both, status))
	if serving(s.Take(at, both, status)) || status[0].RetryAfter != 10*time.Minute || !status[1].Allowed {
		t.Errorf("the second 20 of 30: %+v", status)
	}
	if got := take(s, at, key(2), other, 1); !got.Allowed {
		t.Errorf("the limit that had room blocks too: %+v", got)
	}
	s.Reset(at, &both[0])
	if got := take(s, at, key(2), r, 1); !got.Allowed {
		t.Errorf("a reset ends it: %+v", got)
	}
}
