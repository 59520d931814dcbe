package slots

import (
	"maps"
	"math"
	"math/big"
	"reflect"
	"slices"
	"testing"
	"time"
	"unsafe"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/test/testenv"
)

func TestSlotIsACacheLineWithoutPointers(t *testing.T) {
	if got := unsafe.Sizeof(Slot{}); got != slotBytes {
		t.Errorf("a slot has %d bytes, want %d", got, slotBytes)
	}
	if got := unsafe.Offsetof(Table{}.capture); got != 64 {
		t.Errorf("what a warm charge needs of a partition has %d bytes, want one cache line", got)
	}
	for _, typ := range []reflect.Type{reflect.TypeFor[Slot](), reflect.TypeFor[limit.Cell]()} {
		if holdsPointer(typ) {
			t.Errorf("a %v has pointers", typ)
		}
	}
}

func holdsPointer(typ reflect.Type) bool {
	switch typ.Kind() {
	case reflect.Struct:
		for f := range typ.Fields() {
			if holdsPointer(f.Type) {
				return true
			}
		}
		return false
	case reflect.Int64, reflect.Uint64, reflect.Uint32:
		return false
	}
	return true
}

func newTable(most int64) *Table {
	p := new(Table)
	p.Init(NewCommons(func(n int64) limit.Receipt { return limit.Receipt(n) }), limit.NewBudget(most), rules.PoolOwn)
	return p
}

// The table finds what a map finds, however buckets come, go and share a home or a tag.
func TestSlotsAgainstMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, want := newTable(1<<20), map[rules.Hash]int64{}
		rule := &rules.Rule{Limit: limit.Limit{Algorithm: limit.TokenBucket, Count: 1, Period: time.Second, Burst: 1}}
		name := rapid.Custom(func(t *rapid.T) rules.Hash {
			twin := uint64(rapid.IntRange(0, 2).Draw(t, "twin")) // has the same home and tag
			hi, lo := uint64(rapid.IntRange(0, 5).Draw(t, "hi"))<<61, uint64(rapid.IntRange(0, 20).Draw(t, "lo"))
			return rules.Hash{Hi: hi ^ twin, Lo: lo ^ twin<<32}
		})
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			h := name.Draw(t, "bucket")
			i := p.find(h)
			if _, ok := want[h]; ok != (i >= 0) || ok && p.slots[i].Until != want[h] {
				t.Fatalf("bucket %v at %d, the map says %v", h, i, ok)
			}
			if i >= 0 {
				p.remove(i)
				delete(want, h)
				continue
			}
			if !p.Room(0) {
				t.Fatal("no room")
			}
			want[h] = rapid.Int64().Draw(t, "value")
			p.slots[p.add(h, rule)].Until = want[h]
		}
		got := map[rules.Hash]int64{}
		for i := range p.slots {
			if p.slots[i].rule != 0 {
				got[p.slots[i].name] = p.slots[i].Until
			}
		}
		if !maps.Equal(got, want) || int(p.live) != len(want) || p.heap.Budget.Used() != p.Bytes() {
			t.Fatalf("%d live, %v, want %v; budget %d of %d", p.live, got, want, p.heap.Budget.Used(), p.Bytes())
		}
		if n := p.rules.Count(); n > 1 || n == 0 && len(want) > 0 {
			t.Fatalf("%d rules in use by %d buckets", n, len(want))
		}
	})
}

// The sweep frees neutral buckets and no others.
func TestSweepFreesNeutralOnly(t *testing.T) {
	random := testenv.Rand(t)
	for _, l := range []limit.Limit{
		{Algorithm: limit.TokenBucket, Count: 10, Period: time.Second, Burst: 10},
		{Algorithm: limit.FixedWindow, Count: 10, Period: time.Second},
		{Algorithm: limit.SlidingWindow, Count: 10, Period: time.Second},
		{Algorithm: limit.SlidingLog, Count: 10, Period: time.Second},
		{Algorithm: limit.Concurrency, Count: 10, TTL: time.Second},
	} {
		p, r := newTable(16<<20), &rules.Rule{Limit: l}
		const start = int64(1e18)
		for i := range int64(100) {
			name, now := rules.Hash{Hi: random.Uint64()}, start+i*int64(10*time.Millisecond)
			p.Ensure(name, r, now)
			p.Change(name, func(s *Slot, _ *rules.Rule) bool {
				return l.Step(new(limit.Status), &s.State, &limit.Place{Heap: p.Heap(), Permit: 5}, now, 5, true)
			})
		}
		for i := range p.slots {
			p.slots[i].Until = onTrial // or they would stay for having been used lately
		}
		for _, after := range []time.Duration{0, 500 * time.Millisecond, time.Second, 1500 * time.Millisecond, 3 * time.Second} {
			now := start + int64(after)
			var want []rules.Hash
			for _, sl := range p.slots {
				if sl.rule == 0 {
					continue
				}
				fresh := limit.Status{}
				m := limit.Place{Heap: &p.heap}
				l.Step(&fresh, &sl.State, &m, max(now, sl.Last), 1, false)
				if fresh.Remaining != 10 || fresh.Reset != 0 {
					want = append(want, sl.name)
				}
			}
			for range 8 { // what it frees counts as looked at too, and it shrinks the slots
				p.sweep(now, math.MaxInt)
			}
			var got []rules.Hash
			for _, sl := range p.slots {
				if sl.rule != 0 {
					got = append(got, sl.name)
				}
			}
			byHi := func(a, b rules.Hash) int { return new(big.Int).SetUint64(a.Hi).Cmp(new(big.Int).SetUint64(b.Hi)) }
			slices.SortFunc(got, byHi)
			slices.SortFunc(want, byHi)
			if !slices.Equal(got, want) {
				t.Errorf("%v after %v: %d buckets left, want %d", l.Algorithm, after, len(got), len(want))
			}
		}
		if p.live != 0 || len(p.slots) > firstSlots*3/2 || p.heap.Arena.Bytes() != 0 {
			t.Errorf("%v: %d buckets, %d slots, %d bytes of cells in an idle partition", l.Algorithm, p.live, len(p.slots), p.heap.Arena.Bytes())
		}
	}
}

// A slot that is lent out, or a loop over all slots, cannot outlive a change of their places unnoticed.
func TestAddingWhileSlotsAreInUsePanics(t *testing.T) {
	rule := &rules.Rule{Limit: limit.Limit{Algorithm: limit.TokenBucket, Count: 1, Period: time.Second, Burst: 1}}
	for name, use := range map[string]func(p *Table, add func() bool){
		"an edit": func(p *Table, add func() bool) {
			p.Change(rules.Hash{Hi: 1}, func(*Slot, *rules.Rule) bool { return add() })
		},
		"a loop": func(p *Table, add func() bool) {
			for range p.All() {
				add()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newTable(1 << 20)
			p.Ensure(rules.Hash{Hi: 1}, rule, 1)
			defer func() {
				if recover() == nil {
					t.Error("got no panic")
				}
			}()
			use(p, func() bool { return p.Ensure(rules.Hash{Hi: 2}, rule, 1) })
		})
	}
}
