package bucket

import (
	"testing"
	"time"
)

func (b *testBooks) billed() (hits int64, marked bool) {
	entries, _ := b.read(true)
	for _, e := range entries {
		hits, marked = hits+e.Used, marked || e.Degraded
	}
	return hits, marked
}

// otherKeys makes keyed calls of other clients, with a pause after each.
func (b *testBooks) otherKeys(n int, pause time.Duration) {
	charges, statuses := []Charge{*b.chargeOf(Report, 0, new(Extra))}, make([]Status, 1)
	for range n {
		b.now += int64(pause)
		charges[0].Hash, charges[0].Extra.Once = scattered(b.now), 1
		b.Take(b.now, charges, statuses)
	}
}

func scattered(n int64) Hash {
	return Hash{Hi: uint64(n) * 0x9e37_79b9_7f4a_7c15, Lo: uint64(n) * 0xc2b2_ae3d_27d4_eb4f}
}

func TestHowLongAKeyLasts(t *testing.T) {
	const day = 24 * time.Hour
	for _, tt := range []struct {
		after, age time.Duration
		want       int64
	}{
		{day - time.Second, 0, 40},
		{day + time.Second, 0, 80},
		{25 * time.Hour, 25 * time.Hour, 40},
		{6 * day, time.Minute, 40},
		{7 * day, 7 * day, 40},
		{8 * day, time.Minute, 80},
	} {
		for _, firstAge := range []time.Duration{0, time.Second} {
			b := newBooks(t)
			b.do(Report, 40, &Extra{Once: 1, Age: firstAge})
			b.now += int64(tt.after - time.Second)
			b = b.successor()
			b.do(Report, 40, &Extra{Once: 1, Age: tt.age})
			if got, _ := b.billed(); got != tt.want {
				t.Errorf("%+v, first age %v: billed %d", tt, firstAge, got)
			}
		}
	}
}

func TestTheKeyOfAMeteredTokenBucketLastsSevenDays(t *testing.T) {
	const age = 7 * 24 * time.Hour
	b := newBooks(t)
	b.rule = b.rule.With(Limit{Algorithm: TokenBucket, Count: 100, Period: time.Second, Burst: 100})
	used := b.now
	b.do(Report, 40, &Extra{Once: 1})
	b.now += int64(age - time.Second)
	b.late(Report, 40, 1, used)
	if got, _ := b.billed(); got != 40 {
		t.Errorf("billed %d, want 40", got)
	}
}

// One of three nodes has the default memory and a million keys. The test divides both by 16.
func TestAKeyOutlastsManyOthers(t *testing.T) {
	b := newBooks(t)
	b.Store = NewStore(Config{Memory: 1 << 30 / 16})
	b.SetSharing(Sharing{Owned: 341, Held: 683})
	b.do(Report, 40, &Extra{Once: 1})
	b.otherKeys(1_000_000/16, 10*time.Millisecond+1)
	b.do(Report, 7, &Extra{Once: 2})
	b.now += int64(20 * time.Hour)
	lasted := b.EvictKeys(b.now)
	b.do(Report, 40, &Extra{Once: 1})
	b.do(Report, 7, &Extra{Once: 2})
	if got, marked := b.billed(); got != 47 || marked || lasted != 0 {
		t.Errorf("billed %d, marked %t, evicted after %v; want 47 without either", got, marked, lasted)
	}
}

func TestKeysLeaveCountsTheirMemory(t *testing.T) {
	fill := func(b *testBooks) (admitted int64) {
		for status := make([]Status, 1); status[0].Degraded == 0; admitted++ {
			b.Take(b.now, []Charge{{Hash: scattered(admitted + 1), Rule: b.rule, Hits: 1}}, status)
			if admitted%5000 == 0 {
				b.EvictKeys(b.now)
			}
		}
		return admitted
	}
	without, b := newBooks(t), newBooks(t)
	without.Store, b.Store = NewStore(Config{Memory: 8 << 20}), NewStore(Config{Memory: 8 << 20})
	used := b.now
	b.do(Report, 40, &Extra{Once: 1})
	b.otherKeys(40_000, time.Second+1)
	b.do(Report, 7, &Extra{Once: 2})
	if lasted := b.EvictKeys(b.now); lasted < 9*time.Hour || lasted > 10*time.Hour {
		t.Errorf("keys last %v, want about 34,000 seconds", lasted)
	}
	b.late(Report, 40, 1, used)
	if got, marked := b.billed(); got != 87 || !marked {
		t.Errorf("after the repeat of an evicted key: billed %d, marked %t; want 87 with a mark", got, marked)
	}
	if got, want := fill(b), fill(without); got < want*97/100 {
		t.Errorf("%d buckets have room beside keys, and %d without", got, want)
	}
	b.do(Report, 7, &Extra{Once: 2})
	if got, _ := b.billed(); got != 87 {
		t.Errorf("after the repeat of a new key: billed %d, want 87", got)
	}
}

func TestACallWithoutAnAgeIsMarkedWhileKeysEndEarly(t *testing.T) {
	for _, row := range []struct {
		pause  time.Duration
		marked bool
	}{{time.Second + 1, true}, {3*time.Second + 1, false}} { // keys last 9 and 28 hours
		b := newBooks(t)
		b.Store = NewStore(Config{Memory: 8 << 20})
		b.do(Ask, 1, nil) // a key without hits has had no earlier attempt
		b.otherKeys(40_000, row.pause)
		lasted := b.EvictKeys(b.now)
		b.do(Report, 40, &Extra{Once: 1})
		if _, marked := b.billed(); lasted == 0 || marked != row.marked {
			t.Errorf("%+v: keys last %v, and marked is %t", row, lasted, marked)
		}
	}
}
