package bucket

import (
	"math/bits"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/weir-io/weir/bucket/limit"
)

// A slot is one bucket: a cache line without pointers. Its times are the partition's.
type slot struct {
	bucket Hash        // H of the key xor the limit's own hash
	state  limit.State // as the limit's algorithm reads it
	last   int64       // latest charge, nanoseconds since the Unix epoch; time does not go back behind it
	rule   uint32      // number of its rule; 0 = the slot is empty; written atomically where touch may see it
	gen    uint32      // raised by a reset; its highest bit is startedCold
	until  int64       // the bucket refuses everything before this time; 0 or onTrial = it does not
}

// slotBytes is the size of a slot.
const slotBytes = 64

// firstSlots is how many slots a partition starts with while memory is plentiful.
const firstSlots = 8

// looks is how many slots the clock hand passes for each new bucket: with more than one it
// comes round before the slots have doubled. fullLooks is the same when no memory is left:
// many, but a flood of new keys still costs each of them at most a microsecond or two.
const (
	looks     = 3
	fullLooks = 128
)

// resetHold is how long a bucket that was reset stays known, so that receipts from
// before the reset are refused: longer than any hold of a charge.
const resetHold = int64(10e9)

// A partition is the buckets of one slice of the key space, in open addressing with
// linear probing. An empty slot ends a probe, so freeing one moves its followers up.
// All fields but seen, rules, commons and budget are guarded by mu, and all methods but touch and
// sweepAll are called with mu held. It fills whole cache lines, so that partitions share none.
type partition struct {
	mu          sync.Mutex
	slots       []slot
	seen        atomic.Pointer[touchable] // stored under mu; nil without slots
	rules       *rules
	live        int32          // slots in use
	hand        int32          // the next slot that sweep looks at
	state       PartitionState // whether charges may decide
	catches     bool           // capture is on
	shifted     bool           // the partition's time is not the caller's
	provisional bool           // the counts rest on a copy that may not be the newest: see Merge
	shares      bool           // links is not nil

	// A warm charge needs nothing from here on, unless changes are captured.
	capture capture
	heap    limit.Heap
	row     row
	commons *commons
	pool    pool // of its buckets in their accounts
	books   books
	links   *links
	_       [8]byte
}

// home returns where the probe for a bucket begins.
func (p *partition) home(b Hash) int { return homeOf(b, len(p.slots)) }

// homeOf returns where among n slots the probe for a bucket begins. Bits of both halves
// are mixed in, so that poorly distributed names spread too.
func homeOf(b Hash, n int) int {
	mixed := (b.Hi ^ bits.RotateLeft64(b.Lo, 32)) * 0x9e3779b97f4a7c15
	hi, _ := bits.Mul64(mixed, uint64(n))
	return int(hi)
}

// A touchable is the memory of a partition that touch reads.
type touchable struct {
	slots []slot
	marks []atomic.Uint64 // nil unless changes are captured
}

// publish shows touch the present slots and marks.
func (p *partition) publish() {
	if len(p.slots) == 0 {
		p.seen.Store(nil)
		return
	}
	p.seen.Store(&touchable{p.slots, p.capture.marks})
}

// touch brings the first two slots of a bucket's probe, and their marks, into the cache. It needs no lock: it
// uses nothing of them.
func (p *partition) touch(b Hash) {
	if seen := p.seen.Load(); seen != nil {
		home := homeOf(b, len(seen.slots))
		prefetch(unsafe.Pointer(&seen.slots[home].rule))
		prefetch(unsafe.Pointer(&seen.slots[min(home+1, len(seen.slots)-1)].rule))
		if word := home / perWord; word < len(seen.marks) {
			prefetch(unsafe.Pointer(&seen.marks[word]))
		}
	}
}

// put fills a slot that touch may see.
func (s *slot) put(v *slot) {
	s.bucket, s.state, s.last, s.gen, s.until = v.bucket, v.state, v.last, v.gen, v.until
	atomic.StoreUint32(&s.rule, v.rule)
}

// find returns the place of a bucket, -1 if it has none.
func (p *partition) find(b Hash) int {
	slots := p.slots
	if len(slots) == 0 {
		return -1
	}
	for i := p.home(b); ; {
		s := &slots[i]
		if s.bucket == b && s.rule != 0 {
			return i
		}
		if s.rule == 0 {
			return -1
		}
		if i++; i == len(slots) {
			i = 0
		}
	}
}

// ruleOf returns the rule of the i-th slot, which is not empty.
func (p *partition) ruleOf(i int) *Rule { return p.rules.get(p.slots[i].rule).rule }

// room makes sure that one more bucket has a slot. It reports false if memory has none
// and the clock hand found none to free.
func (p *partition) room(now int64) bool {
	for p.crowded() {
		size := len(p.slots) + p.spare(len(p.slots))
		if p.heap.Budget.Reserve(int64(size-len(p.slots)) * slotBytes) {
			p.resize(size)
		} else if p.sweep(now, fullLooks); p.crowded() {
			return false
		}
	}
	return true
}

// spareRoom is room for a bucket that may fill up to 15/16 of the slots if memory has no more: the
// record of a sender of chunks, or a copy from an owner that has such records.
func (p *partition) spareRoom(now int64) bool {
	return p.room(now) || (int(p.live)+1)*16 <= len(p.slots)*15
}

// crowded reports whether one more bucket would fill more than 7/8 of the slots.
func (p *partition) crowded() bool { return (int(p.live)+1)*8 > len(p.slots)*7 }

// resize moves the buckets to other slots, whose bytes were taken from the budget.
func (p *partition) resize(size int) {
	old, grown := p.slots, make([]slot, size)
	before := p.capture.resize(size)
	p.slots, p.hand = grown, 0
	for i := range old {
		if old[i].rule != 0 {
			place := p.vacant(old[i].bucket)
			grown[place] = old[i]
			p.capture.set(place, before.at(i))
		}
	}
	p.publish()
}

// vacant returns the first empty slot of a bucket's probe.
func (p *partition) vacant(b Hash) int {
	i := p.home(b)
	for p.slots[i].rule != 0 {
		if i++; i == len(p.slots) {
			i = 0
		}
	}
	return i
}

// add gives a bucket that has none a slot and returns its place; room was made before.
func (p *partition) add(b Hash, rule uint32) int {
	i := p.vacant(b)
	p.slots[i].put(&slot{bucket: b, rule: rule})
	p.live++
	p.bill(&p.slots[i], p.weight(&p.slots[i]))
	p.try(&p.slots[i])
	return i
}

// remove empties a slot and moves up the buckets whose probe passes it.
func (p *partition) remove(i int) {
	s := &p.slots[i]
	p.bill(s, -p.weight(s))
	p.rules.get(s.rule).rule.Limit.Clear(&s.state, &p.heap.Arena)
	p.rules.release(s.rule)
	p.live--
	n := len(p.slots)
	for j := i; ; {
		if j++; j == n {
			j = 0
		}
		follower := &p.slots[j]
		if follower.rule == 0 {
			break
		}
		// A follower may move to i unless its home lies between the two, past i.
		if home := p.home(follower.bucket); (j-home+n)%n >= (j-i+n)%n {
			p.slots[i].put(follower)
			p.capture.set(i, p.capture.at(j))
			i = j
		}
	}
	p.slots[i].put(&slot{})
	p.capture.set(i, 0)
}

// sweep moves the clock hand over the next slots, at most once round, and frees those
// that say nothing a fresh key would not. A bucket stays if it was used lately, or if a
// receiver has yet to get its last change. When the hand has come round, memory that is no
// longer needed is given back. Slots move: no place found before a sweep is good after it.
func (p *partition) sweep(now int64, looks int) {
	for looks = min(looks, len(p.slots)); looks > 0; looks-- {
		s := &p.slots[p.hand]
		if s.rule != 0 && !p.keeps(s, now) && !p.capture.pending(int(p.hand)) && p.forgettable(s, now) {
			p.row.begin = max(p.row.begin, now)
			p.remove(int(p.hand)) // another may have moved here: look again
			continue
		}
		if p.hand++; int(p.hand) == len(p.slots) {
			p.hand = 0
			p.shrink()
		}
	}
}

// shrink gives back the slots that the partition would not grow to, and the memory of an arena
// that holds nothing: else a flood of keys of one kind would keep the memory of all others for
// good.
func (p *partition) shrink() {
	p.heap.Arena.Trim(p.heap.Budget)
	need := (int(p.live)*8 + 6) / 7
	if spare := p.spare(need); len(p.slots) > need+2*spare || p.live == 0 && len(p.slots) > spare {
		p.heap.Budget.Release(int64(len(p.slots)-need-spare) * slotBytes)
		p.resize(need + spare)
	}
}

// spare returns by how many slots a partition of so many grows.
func (p *partition) spare(slots int) int { return p.heap.Budget.Spare(slots, firstSlots, slotBytes) }

// forgettable reports whether a bucket says nothing that a key without a slot would not
// say from now on.
func (p *partition) forgettable(s *slot, now int64) bool {
	now = max(now, s.last)
	if s.gen&^startedCold != 0 && now-s.last < resetHold || s.until > now {
		return false
	}
	rule := p.rules.get(s.rule).rule
	return rule.Limit.Neutral(&s.state, &p.heap.Arena, now) && !p.keepsNeutral(s, rule, now)
}

// clear empties the partition and gives back its memory.
func (p *partition) clear() {
	p.billAll(-1)
	for i := range p.slots {
		if number := p.slots[i].rule; number != 0 {
			p.rules.release(number)
		}
	}
	p.heap.Budget.Release(p.bytes())
	p.slots, p.live, p.hand, p.heap.Arena = nil, 0, 0, limit.Arena{}
	p.capture, p.catches, p.row, p.shifted = capture{}, false, row{}, false
	p.provisional = false
	p.seen.Store(nil)
	p.books = books{}
	p.unlink()
}

// bytes returns what the partition holds.
func (p *partition) bytes() int64 {
	return int64(len(p.slots))*slotBytes + p.heap.Arena.Bytes()
}
