package slots

import (
	"math/bits"
	"sync/atomic"
)

// Receivers is how many nodes a partition can be copied to at a time: a replica, and the
// target that is being filled to replace it.
const Receivers = 2

// ColdCopy is one receiver more: the writer of cold copies.
const ColdCopy = Receivers

// LocalCopy is the last receiver: the writer of the copy in the node's data directory.
const LocalCopy = ColdCopy + 1

// everyReceiver has the bit of each receiver.
const everyReceiver = 1<<markBits - 1

// markBits is how many bits of marks a slot has, one for each receiver. perWord is how many
// slots have their marks in one word.
const (
	markBits = LocalCopy + 1
	perWord  = 64 / markBits
)

// A capture knows which slots changed since a receiver last read them. It has a bit for
// each slot and receiver, so reading the changes of a partition costs what changed, not
// what there is. The marks take 0.8 % of the slots' memory and are not counted in the
// budget. The zero capture is off. It is guarded by its partition's lock.
type capture struct {
	on    uint8           // receivers that capture, a bit each
	left  uint8           // receivers that may have marks; set with each mark
	marks []atomic.Uint64 // atomic only because Touch reads them without the lock
	heavy [markBits]int64 // when the next long log may be read
}

// mark notes that a slot changed, for all receivers. It writes only bits that are not set yet: a write takes
// the cache line from all other processors, which cost a tenth of the throughput among a million keys.
func (c *capture) mark(slot int) {
	word, all := &c.marks[slot/perWord], uint64(everyReceiver)<<(slot%perWord*markBits)
	if word.Load()&all != all {
		word.Or(all)
	}
	if c.left != everyReceiver {
		c.left = everyReceiver
	}
}

// at returns the marks of a slot.
func (c *capture) at(slot int) uint64 {
	if c.on == 0 {
		return 0
	}
	return c.marks[slot/perWord].Load() >> (slot % perWord * markBits) & everyReceiver
}

// set replaces the marks of a slot, as when another bucket moves there.
func (c *capture) set(slot int, marks uint64) {
	if c.on == 0 {
		return
	}
	shift := slot % perWord * markBits
	word := &c.marks[slot/perWord]
	word.Store(word.Load()&^(everyReceiver<<shift) | marks<<shift)
	if marks != 0 {
		c.left = everyReceiver // it may have moved to where a receiver has read already
	}
}

// pending reports whether a receiver has yet to read the last change of a slot.
func (c *capture) pending(slot int) bool { return c.at(slot)&uint64(c.on) != 0 }

// resize makes room for the marks of other slots and returns what was before.
func (c *capture) resize(slots int) capture {
	before := *c
	if c.on != 0 {
		c.marks = newMarks(slots)
	}
	return before
}

// newMarks returns marks for a number of slots. There is a power of two of words, so that
// every odd stride reaches all of them.
func newMarks(slots int) []atomic.Uint64 {
	return make([]atomic.Uint64, 1<<bits.Len(uint((slots-1)/perWord)))
}

// stride is how many words lie between two that are read after each other. Slots are in
// the order of their hashes: inserted in that order into a table that has yet to grow,
// they would pile up at its beginning, and each would cost a probe over all others.
const stride = 0x9e3779b1

// eachSlot has the lowest bit of the marks of every slot of a word.
const eachSlot = ^uint64(0) / (1<<markBits - 1)

// next returns the next slot that a receiver has yet to read. Slots are read in an order
// of their own, in which from is where to begin and at is where the slot was found. ok is
// false if there is none.
func (c *capture) next(receiver, from int) (slot, at int, ok bool) {
	for word := from / perWord; word < len(c.marks); word++ {
		place := int(uint(word)*stride) & (len(c.marks) - 1)
		skip := max(from-word*perWord, 0)
		if left := c.marks[place].Load() & (eachSlot << receiver) >> (skip * markBits); left != 0 {
			skip += bits.TrailingZeros64(left) / markBits
			return place*perWord + skip, word*perWord + skip, true
		}
	}
	return 0, 0, false
}

// Capture switches on or off that changes are remembered for a receiver,
// which is 0, 1, ColdCopy or LocalCopy. When it is switched on, also anew, every bucket counts as changed.
func (t *Table) Capture(receiver int, on bool) {
	defer t.publish()
	c := &t.capture
	if !on {
		if c.on &^= 1 << receiver; c.on == 0 {
			*c, t.catches = capture{}, false
		}
		return
	}
	t.catches = true
	if c.on == 0 {
		c.marks = newMarks(len(t.slots))
	}
	for i := range c.marks {
		c.marks[i].Or(eachSlot << receiver)
	}
	c.on |= 1 << receiver
	c.left |= 1 << receiver
	c.heavy[receiver] = 0
}

// Captures reports whether changes are remembered for a receiver.
func (t *Table) Captures(receiver int) bool {
	return t.capture.on>>receiver&1 != 0
}

// An eraser removes the marks of slots that a receiver has read, with one atomic write for each word.
type eraser struct {
	marks    []atomic.Uint64
	receiver int
	word     int
	read     uint64 // marks of that word which are still to be removed
}

// add notes that a slot was read. Its mark is gone after flush at the latest.
func (e *eraser) add(slot int) {
	if slot/perWord != e.word {
		e.flush()
		e.word = slot / perWord
	}
	e.read |= 1 << (slot%perWord*markBits + e.receiver)
}

func (e *eraser) flush() {
	if e.read != 0 {
		e.marks[e.word].And(^e.read)
		e.read = 0
	}
}
