package slots

import (
	"math/bits"
	"sync/atomic"
	"unsafe"

	"github.com/weir-io/weir/bucket/internal/rules"
)

// An index has a tag of one byte for each slot of a table, so that a probe reads only the slots that may have its name.
// Tags take 1.6 % of the slots' memory, and are not counted in the budget. They are written under the table's lock, and
// [Touches] reads them without it.
type index struct {
	slots []Slot
	// tags has 0 for an empty slot, and for the bytes behind the last one.
	tags []atomic.Uint64
	// marks is nil unless changes are captured.
	marks []atomic.Uint64
}

const (
	tagsPerWord = 8
	// eachTag has the lowest bit of every tag of a word.
	eachTag = ^uint64(0) / 0xff
)

// mix returns the bits that give a name its home and its tag. Both halves are mixed in, so that poorly distributed names
// spread too.
func mix(b rules.Hash) uint64 { return (b.Hi ^ bits.RotateLeft64(b.Lo, 32)) * 0x9e3779b97f4a7c15 }

// Home returns where among n slots the probe for a bucket begins.
func Home(b rules.Hash, n int) int {
	hi, _ := bits.Mul64(mix(b), uint64(n))
	return int(hi)
}

func tagOf(b rules.Hash) uint64 { return max(mix(b)>>32&0xff, 1) }

// setTag replaces the tag of the i-th slot.
func (x *index) setTag(i int, tag uint64) {
	word, shift := &x.tags[i/tagsPerWord], i%tagsPerWord*8
	word.Store(word.Load()&^(0xff<<shift) | tag<<shift)
}

// next returns the first slot from the i-th on that has a tag or is empty, and reports which of the two it is.
func (x *index) next(i uint, tag uint64) (place uint, tagged bool) {
	for {
		shift := i % tagsPerWord * 8
		word := x.tags[i/tagsPerWord].Load() >> shift
		others := word ^ tag*eachTag
		ends := ((word-eachTag)&^word | (others-eachTag)&^others) & (eachTag << 7 >> shift) // only the lowest bit is exact
		if ends == 0 {
			i += tagsPerWord - i%tagsPerWord
			continue
		}
		skip := uint(bits.TrailingZeros64(ends)) / 8
		if i+skip < uint(len(x.slots)) {
			return i + skip, word>>(skip*8&63)&0xff != 0
		}
		i = 0
	}
}

// home returns where the probe for a name begins.
func (x *index) home(name rules.Hash) uint { return uint(Home(name, len(x.slots))) }

// vacant returns the first empty slot of a name's probe.
func (x *index) vacant(name rules.Hash) int {
	i, _ := x.next(x.home(name), 0)
	return int(i)
}

// find returns the place of a bucket, -1 if it has none.
func (t *Table) find(b rules.Hash) int {
	x, tag := t.index.Load(), tagOf(b)
	if x == nil {
		return -1
	}
	for i, tagged := x.next(x.home(b), tag); tagged; i, tagged = x.next(i+1, tag) {
		if t.slots[i].name == b {
			return int(i)
		}
	}
	return -1
}

// Touches collects slots that are about to be changed, so that their cache misses overlap. It needs no lock, and changes
// nothing. The zero Touches is ready.
type Touches struct {
	n      int
	probes [24]struct {
		in   *index
		home uint32
		tag  uint8
	}
}

// Add adds the slot of a name, if it has one. It begins to fetch the tags and the marks.
func (ts *Touches) Add(t *Table, name rules.Hash) {
	x := t.index.Load()
	if x == nil {
		return
	}
	if ts.n == len(ts.probes) {
		ts.Fetch()
	}
	p, home := &ts.probes[ts.n], x.home(name)
	p.in, p.home, p.tag = x, uint32(home), uint8(tagOf(name))
	ts.n++
	prefetchShared(unsafe.Pointer(&x.tags[home/tagsPerWord]))
	x.touchMarks(home)
}

// Fetch brings the slots into the cache, and forgets them. A prefetch waits for the translation of its address, so they
// stand close together, where those waits overlap.
func (ts *Touches) Fetch() {
	var words [len(ts.probes)]unsafe.Pointer
	found := words[:0]
	for _, p := range ts.probes[:ts.n] {
		if i, tagged := p.in.next(uint(p.home), uint64(p.tag)); tagged {
			found = append(found, unsafe.Pointer(&p.in.slots[i].rule))
		}
	}
	for _, word := range found {
		prefetch(word)
	}
	ts.n = 0
}

// AppendCells appends the addresses of the cells that a charge of a log will read, for [Fetch]. It takes the table's lock
// only if that is free.
func (t *Table) AppendCells(cells []unsafe.Pointer, name rules.Hash) []unsafe.Pointer {
	if !t.TryLock() {
		return cells
	}
	if i := t.find(name); i >= 0 {
		s := &t.slots[i]
		if oldest, newest := t.ruleOf(s).Limit.OuterCells(&s.State, &t.heap.Arena); oldest != nil {
			cells = append(cells, unsafe.Pointer(oldest), unsafe.Pointer(newest))
		}
	}
	t.Unlock()
	return cells
}

// Fetch brings the memory at some addresses into the cache.
func Fetch(addresses []unsafe.Pointer) {
	for _, address := range addresses {
		prefetch(address)
	}
}

// Touch brings the slot of a name into the cache for a change, if it exists.
func (t *Table) Touch(name rules.Hash) {
	if x := t.index.Load(); x != nil {
		i, _ := x.next(x.home(name), tagOf(name))
		prefetch(unsafe.Pointer(&x.slots[i].rule))
		x.touchMarks(i)
	}
}

// Glance is Touch for a slot that is only to be read.
func (t *Table) Glance(name rules.Hash) {
	if x := t.index.Load(); x != nil {
		i, _ := x.next(x.home(name), tagOf(name))
		prefetchShared(unsafe.Pointer(&x.slots[i].rule))
	}
}

func (x *index) touchMarks(slot uint) {
	if word := slot / perWord; word < uint(len(x.marks)) {
		prefetch(unsafe.Pointer(&x.marks[word]))
	}
}
