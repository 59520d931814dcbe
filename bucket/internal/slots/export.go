package slots

import (
	"encoding/binary"
	"sync"
	"time"
	"unsafe"

	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// A section is what one call of Changes appends: the length of what follows (4 bytes), the
// format (1), the partition's time (8), then buckets, which name their rules by place. A
// rule is written where it is first named.
const (
	sectionHead   = 4 + 1 + 8
	sectionFormat = 1 // another one needs another format.Chunk and a new version of the peer protocol
)

// How a bucket in a section names its rule; higher numbers are places plus ruleKnown.
const (
	ruleNone  = iota // none: the bucket is to be forgotten
	ruleNew          // it follows, after its length
	ruleKnown        // the first one of the section
)

// Long logs and lists of permits, which cost most to copy, are read once in heavyPause.
const (
	heavyCells = 256
	heavyPause = int64(400 * time.Millisecond)
)

// BatchEntries and batchCells bound one hold of a partition's lock, which copies at most so many buckets and about so many cells.
const (
	BatchEntries = 64
	batchCells   = 4096
)

// An Exporter copies buckets out of tables, of one at a time, so that its memory is used again. It is safe for
// concurrent use, and the zero Exporter is ready.
type Exporter struct {
	mu      sync.Mutex
	entries []Entry // of one batch
	cells   []limit.Cell
	rules   map[*rules.Rule]uint64 // how the section names them
	rule    *rules.Rule            // that was last found in rules
	place   uint64                 // of that rule

	at             int   // where the pass over the partition stands
	lasts          int64 // how long the buckets of the section say anything
	skipped, heavy bool  // long logs were left for later, or read, in this pass
}

// Changes appends a section with the buckets that changed since a receiver last read them, of at most `most` bytes
// unless a single log needs more. It returns for how long those buckets say anything, and whether some are left. It
// takes the table's lock, and now is the caller's time.
func (x *Exporter) Changes(t *Table, now int64, receiver int, dst []byte, most int) (out []byte, lasts time.Duration, more bool) {
	t.Lock()
	some, at := t.capture.on&t.capture.left>>receiver&1 != 0, t.Time(limit.Clamp(now))
	t.Unlock()
	if !some {
		return dst, 0, false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.rules == nil {
		x.rules = map[*rules.Rule]uint64{}
	}
	clear(x.rules)
	x.at, x.lasts, x.heavy, x.rule = 0, 0, false, nil
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0, sectionFormat)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(at))
	for {
		end := x.read(t, receiver, at, most-(len(dst)-start), len(dst) == start+sectionHead)
		for i := range x.entries {
			dst = x.append(dst, &x.entries[i], at)
		}
		if end != batchDone {
			more = end == sectionFull
			break
		}
	}
	if len(dst) == start+sectionHead {
		return dst[:start], 0, more
	}
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst, time.Duration(x.lasts), more
}

// A batchEnd says why a batch of buckets ended.
type batchEnd int

const (
	batchDone   batchEnd = iota // the lock was held long enough
	sectionFull                 // the next bucket has no room in the section
	allRead                     // no bucket is left
)

// read copies the next buckets that a receiver has yet to read, at most room bytes of them
// unless it is the section's first.
func (x *Exporter) read(t *Table, receiver int, at int64, room int, first bool) batchEnd {
	x.entries, x.cells = x.entries[:0], x.cells[:0]
	t.Lock()
	defer t.Unlock()
	c, bit := &t.capture, uint8(1)<<receiver
	if c.on&bit == 0 {
		return allRead // switched off meanwhile
	}
	t.touchChanged(receiver, x.at)
	done := eraser{marks: c.marks, receiver: receiver}
	defer done.flush()
	var rule uint32 // of the bucket before
	for {
		if x.at == 0 { // from here on, left tells whether another pass is needed
			c.left &^= bit
			x.skipped = false
		}
		i, found, ok := c.next(receiver, x.at)
		if !ok {
			done.flush()
			if x.at = 0; c.left&bit != 0 {
				continue
			}
			x.finish(c, receiver, at)
			return allRead
		}
		x.at = found + 1
		if i >= len(t.slots) || t.slots[i].rule == 0 {
			done.add(i)
			continue
		}
		s := &t.slots[i]
		cells := t.cellsOf(s)
		if cells > heavyCells && receiver < Receivers && t.state == Serving && at < c.heavy[receiver] {
			x.skipped = true
			continue
		}
		need := entryMost + cells*cellMost
		if s.rule != rule {
			need += ruleMost
		}
		if need > room && !first {
			c.left |= bit
			return sectionFull
		}
		first, rule, room = false, s.rule, room-need
		x.entries = append(x.entries, Entry{})
		x.cells = t.CopyOut(&x.entries[len(x.entries)-1], s, at, x.cells)
		done.add(i)
		x.heavy = x.heavy || cells > heavyCells
		if len(x.entries) == BatchEntries || len(x.cells) >= batchCells {
			return batchDone
		}
	}
}

// touchChanged brings the next batch of slots that a receiver has yet to read into the cache, so that the
// misses overlap. Then it does the same for the cells of their logs.
func (t *Table) touchChanged(receiver, from int) {
	batch := make([]*Slot, 0, BatchEntries) // on the stack
	for i, at, ok := t.capture.next(receiver, from); ok && len(batch) < BatchEntries; i, at, ok = t.capture.next(receiver, at+1) {
		if i < len(t.slots) {
			prefetch(unsafe.Pointer(&t.slots[i].rule))
			batch = append(batch, &t.slots[i])
		}
	}
	for _, s := range batch {
		if s.rule != 0 {
			if oldest, newest := t.ruleOf(s).Limit.OuterCells(&s.State, &t.heap.Arena); oldest != nil {
				prefetch(unsafe.Pointer(oldest))
				prefetch(unsafe.Pointer(newest))
			}
		}
	}
}

// finish notes that a receiver has read all but the long logs that wait.
func (x *Exporter) finish(c *capture, receiver int, at int64) {
	if x.skipped {
		c.left |= 1 << receiver
	}
	if x.heavy {
		c.heavy[receiver] = at + heavyPause
	}
}

// ExpediteLogs lets a receiver's next read have the long logs too. The table's lock is held.
func (t *Table) ExpediteLogs(receiver int) { t.capture.heavy[receiver] = 0 }

// cellsOf returns how many cells a slot holds.
func (t *Table) cellsOf(s *Slot) int { return t.ruleOf(s).Limit.Cells(&s.State) }

// append appends an entry to a section.
func (x *Exporter) append(b []byte, e *Entry, at int64) []byte {
	if e.Rule == nil {
		b = append(b, ruleNone)
	} else if e.Rule == x.rule {
		b = binary.AppendUvarint(b, x.place)
	} else if place, ok := x.rules[e.Rule]; ok {
		x.rule, x.place = e.Rule, place
		b = binary.AppendUvarint(b, place)
	} else {
		x.rules[e.Rule] = ruleKnown + uint64(len(x.rules))
		var buf [ruleMost]byte
		rule := rules.AppendStoredRule(buf[:0], e.Rule)
		b = binary.AppendUvarint(append(b, ruleNew), uint64(len(rule)))
		b = append(b, rule...)
		if l := &e.Rule.Limit; l.Count != 0 || l.IsBalance() {
			x.lasts = max(x.lasts, l.Forgets(at)-at)
		}
	}
	x.lasts = max(x.lasts, e.Until-at)
	b = binary.LittleEndian.AppendUint64(b, e.Name.Hi)
	b = binary.LittleEndian.AppendUint64(b, e.Name.Lo)
	if e.Rule == nil {
		return b
	}
	return e.Append(b, x.cells, at)
}

// Digest returns how many buckets are not neutral at a time, and the XOR of their hashes. It takes the table's lock for
// one batch at a time, so the caller keeps SweepAll from running meanwhile.
func (t *Table) Digest(at int64) (buckets int, sum uint64) {
	digests := map[uint32]uint64{}
	var buf []byte
	var cells []limit.Cell
	for from, more := 0, true; more; from += batchCells {
		t.Lock()
		end := min(from+batchCells, len(t.slots))
		for i := from; i < end; i++ {
			sl := &t.slots[i]
			if sl.rule == 0 {
				continue
			}
			var e Entry
			if cells = t.CopyOut(&e, sl, at, cells[:0]); e.Rule == nil {
				continue
			}
			ruleHash, ok := digests[sl.rule]
			if !ok {
				ruleHash = rules.Digest(e.Rule)
				digests[sl.rule] = ruleHash
			}
			buf = binary.LittleEndian.AppendUint64(buf[:0], e.Name.Hi)
			buf = binary.LittleEndian.AppendUint64(buf, e.Name.Lo)
			buf = e.Append(buf, cells, at)
			sum ^= xxh3.HashSeed(buf, ruleHash)
			buckets++
		}
		more = end < len(t.slots)
		t.Unlock()
	}
	return buckets, sum
}

// A Cursor reads the buckets of a table that does not change meanwhile, one batch at a time. The zero Cursor is at the
// beginning.
type Cursor struct {
	// Entries and Cells hold the last batch.
	Entries []Entry
	Cells   []limit.Cell
	next    int
}

// Read reads the next buckets that are not neutral at a time, and reports whether more may follow. It takes the table's
// lock.
func (c *Cursor) Read(t *Table, at int64) (more bool) {
	c.Entries, c.Cells = c.Entries[:0], c.Cells[:0]
	t.Lock()
	defer t.Unlock()
	for ; c.next < len(t.slots) && len(c.Entries) < BatchEntries && len(c.Cells) < batchCells; c.next++ {
		if t.slots[c.next].rule == 0 {
			continue
		}
		var e Entry
		c.Cells = t.CopyOut(&e, &t.slots[c.next], at, c.Cells)
		if e.Rule != nil {
			c.Entries = append(c.Entries, e)
		}
	}
	return c.next < len(t.slots)
}
