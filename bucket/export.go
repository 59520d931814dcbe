package bucket

import (
	"encoding/binary"
	"sync"
	"time"
	"unsafe"

	"github.com/zeebo/xxh3"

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

// One hold of a partition's lock copies at most so many buckets and about so many cells.
const (
	batchEntries = 64
	batchCells   = 4096
)

// An exporter copies buckets out of partitions. Only one copies at a time, so that its
// memory is used again.
type exporter struct {
	mu      sync.Mutex
	entries []entry // of one batch
	cells   []limit.Cell
	rules   map[*Rule]uint64 // how the section names them
	rule    *Rule            // that was last found in rules
	place   uint64           // of that rule

	at             int   // where the pass over the partition stands
	lasts          int64 // how long the buckets of the section say anything
	skipped, heavy bool  // long logs were left for later, or read, in this pass
}

// Changes appends the present state of buckets that changed since receiver last read them,
// and reports whether some are left. It appends at most `most` bytes, more only if a
// single log needs them, which is less than 256 KiB. The first reads after Capture give
// every bucket that is not neutral; when none is left, the receiver has them all.
//
// Logs and lists of permits with more than 256 entries are read at most every 400 ms while
// the partition serves; those that wait do not count as left. Charges go on meanwhile: the
// partition is locked for microseconds at a time. The output of several calls may be
// concatenated.
func (s *Store) Changes(now int64, partition, receiver int, dst []byte, most int) (out []byte, more bool) {
	out, _, more = s.changes(now, partition, receiver, dst, most)
	return out, more
}

// ColdChanges is Changes for the receiver ColdCopy. It also returns for how long the
// buckets that it appended say anything, if they are not charged again. Long logs do not wait.
func (s *Store) ColdChanges(now int64, partition int, dst []byte, most int) (out []byte, lasts time.Duration, more bool) {
	return s.changes(now, partition, ColdCopy, dst, most)
}

func (s *Store) changes(now int64, partition, receiver int, dst []byte, most int) (out []byte, lasts time.Duration, more bool) {
	p := &s.partitions[partition]
	p.mu.Lock()
	some, at := p.capture.on&p.capture.left>>receiver&1 != 0, p.time(limit.Clamp(now))
	p.mu.Unlock()
	if !some {
		return dst, 0, false
	}
	x := &s.exporter
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.rules == nil {
		x.rules = map[*Rule]uint64{}
	}
	clear(x.rules)
	x.at, x.lasts, x.heavy, x.rule = 0, 0, false, nil
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0, sectionFormat)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(at))
	for {
		end := x.read(p, receiver, at, most-(len(dst)-start), len(dst) == start+sectionHead)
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
func (x *exporter) read(p *partition, receiver int, at int64, room int, first bool) batchEnd {
	x.entries, x.cells = x.entries[:0], x.cells[:0]
	p.mu.Lock()
	defer p.mu.Unlock()
	c, bit := &p.capture, uint8(1)<<receiver
	if c.on&bit == 0 {
		return allRead // switched off meanwhile
	}
	p.touchChanged(receiver, x.at)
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
		if i >= len(p.slots) || p.slots[i].rule == 0 {
			done.add(i)
			continue
		}
		s := &p.slots[i]
		cells := p.cellsOf(s)
		if cells > heavyCells && receiver < Receivers && p.state == Serving && at < c.heavy[receiver] {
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
		x.entries = append(x.entries, entry{})
		x.cells = p.copyOut(&x.entries[len(x.entries)-1], s, at, x.cells)
		done.add(i)
		x.heavy = x.heavy || cells > heavyCells
		if len(x.entries) == batchEntries || len(x.cells) >= batchCells {
			return batchDone
		}
	}
}

// touchChanged brings the next batch of slots that a receiver has yet to read into the cache, so that the
// misses overlap.
func (p *partition) touchChanged(receiver, from int) {
	left := batchEntries
	for i, at, ok := p.capture.next(receiver, from); ok && left > 0; i, at, ok = p.capture.next(receiver, at+1) {
		if i < len(p.slots) {
			prefetch(unsafe.Pointer(&p.slots[i].rule))
			left--
		}
	}
}

// finish notes that a receiver has read all but the long logs that wait.
func (x *exporter) finish(c *capture, receiver int, at int64) {
	if x.skipped {
		c.left |= 1 << receiver
	}
	if x.heavy {
		c.heavy[receiver] = at + heavyPause
	}
}

// cellsOf returns how many cells a slot holds.
func (p *partition) cellsOf(s *slot) int { return p.rules.get(s.rule).rule.Limit.Cells(&s.state) }

// append appends an entry to a section.
func (x *exporter) append(b []byte, e *entry, at int64) []byte {
	if e.rule == nil {
		b = append(b, ruleNone)
	} else if e.rule == x.rule {
		b = binary.AppendUvarint(b, x.place)
	} else if place, ok := x.rules[e.rule]; ok {
		x.rule, x.place = e.rule, place
		b = binary.AppendUvarint(b, place)
	} else {
		x.rules[e.rule] = ruleKnown + uint64(len(x.rules))
		var buf [ruleMost]byte
		rule := AppendRule(buf[:0], e.rule)
		b = binary.AppendUvarint(append(b, ruleNew), uint64(len(rule)))
		b = append(b, rule...)
		if l := &e.rule.Limit; l.Count != 0 {
			x.lasts = max(x.lasts, l.Forgets(at)-at)
		}
	}
	x.lasts = max(x.lasts, e.until-at)
	b = binary.LittleEndian.AppendUint64(b, e.bucket.Hi)
	b = binary.LittleEndian.AppendUint64(b, e.bucket.Lo)
	if e.rule == nil {
		return b
	}
	return e.append(b, x.cells, at)
}

// Digest returns how many buckets of a partition are not neutral at a time, which is the
// partition's own as in its Header, and the XOR of their hashes. Two stores that hold the
// same buckets agree in both, in whatever order they came. It means nothing while charges
// change the partition.
func (s *Store) Digest(partition int, at int64) (buckets int, sum uint64) {
	p, rules := &s.partitions[partition], map[uint32]uint64{}
	s.sweeper.mu.RLock()
	defer s.sweeper.mu.RUnlock()
	var buf []byte
	var cells []limit.Cell
	for from, more := 0, true; more; from += batchCells {
		p.mu.Lock()
		end := min(from+batchCells, len(p.slots))
		for i := from; i < end; i++ {
			sl := &p.slots[i]
			if sl.rule == 0 {
				continue
			}
			var e entry
			if cells = p.copyOut(&e, sl, at, cells[:0]); e.rule == nil {
				continue
			}
			ruleHash, ok := rules[sl.rule]
			if !ok {
				ruleHash = xxh3.Hash(appendCommon(nil, e.rule))
				rules[sl.rule] = ruleHash
			}
			buf = binary.LittleEndian.AppendUint64(buf[:0], e.bucket.Hi)
			buf = binary.LittleEndian.AppendUint64(buf, e.bucket.Lo)
			buf = e.append(buf, cells, at)
			sum ^= xxh3.HashSeed(buf, ruleHash)
			buckets++
		}
		more = end < len(p.slots)
		p.mu.Unlock()
	}
	return buckets, sum
}
