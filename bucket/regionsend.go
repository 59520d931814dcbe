package bucket

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// RegionBeat is how often a partition sends an update although nothing has changed.
const RegionBeat = time.Second

// UpdateFlags describe an [Update]. The numbers are those of the wire protocol.
type UpdateFlags uint32

// The flags.
const (
	UpdateOld  UpdateFlags = 1 << iota // some changes have waited for long
	UpdateMore                         // further buckets wait
	UpdateCold                         // the sender has lost buckets, so one that it does not send may have hits
)

// An Update carries the states of some global buckets of one partition to another region. A series of updates begins with
// all buckets, and goes on with those that change.
type Update struct {
	Partition int
	Series    uint32 // from 1 to MaxSeries
	Number    uint64 // from 0
	Flags     UpdateFlags
	Time      int64 // is when the states were read
	// States has for each bucket the place of its limit plus one, its name, and an entry or a total. A bucket without
	// hits has only a 0 and its name.
	States []byte
}

// MaxSeries is the highest [Update.Series].
const MaxSeries = startedCold - 1

// An UpdateWriter collects the limits that the updates of one message name. The zero UpdateWriter is ready.
type UpdateWriter struct {
	Limits [][]byte
	Bytes  int // is the size of the limits and states so far

	places map[*Rule]uint64
	cells  []limit.Cell
	buf    []byte
}

// SendToRegion switches on or off that a partition remembers its changes for a region. When it is switched on, every
// global bucket counts as changed. It reports false if the partition does not serve.
func (s *Store) SendToRegion(now int64, partition int, to RegionID, on bool) bool {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	r := s.commons.regions.Load()
	l := r.link(p, to, p.time(limit.Clamp(now)))
	if l == nil {
		return false
	}
	l.sending, l.unsent, l.sentAll = on, nil, 0
	for i := 0; on && i < len(p.slots); i++ {
		if p.slots[i].rule != 0 && (p.ruleOf(i).Global || r.rules[p.ruleOf(i).Hash] != nil) {
			l.unsent = append(l.unsent, p.slots[i].bucket)
		}
	}
	return true
}

// share notes the change of the i-th slot for the other regions. The totals of token buckets note their own changes.
func (p *partition) share(i int) {
	if rule := p.ruleOf(i); rule.Global && !rule.Limit.Drains() {
		p.markUnsent(p.slots[i].bucket)
	}
}

// markUnsent keeps at most about two names for each slot. A region that falls further behind gets all buckets again.
func (p *partition) markUnsent(name Hash) {
	for i := 0; p.shares && i < len(p.links.each); i++ {
		l := &p.links.each[i]
		if !l.sending || len(l.unsent) > 0 && l.unsent[len(l.unsent)-1] == name {
			continue
		}
		l.unsent = append(l.unsent, name)
		if most := 2*int(p.live) + batchEntries; len(l.unsent) > most && l.compact() > most*3/4 {
			l.sending, l.unsent = false, nil
		}
	}
}

// compact removes repeated names, and returns how many are left.
func (l *link) compact() int {
	slices.SortFunc(l.unsent, func(a, b Hash) int { return cmp.Compare(a.Hi, b.Hi) })
	l.unsent = slices.Compact(l.unsent)
	return len(l.unsent)
}

// updateBytes is the size from which an update takes no more buckets. It bounds one hold of a partition's lock.
const updateBytes = 8 << 10

// ReadUpdate fills in the flags, the time and the states of the next update of u.Partition. It reports false if changes
// are no longer remembered, as after a hand-over: the caller must then begin a new series with [Store.SendToRegion].
func (s *Store) ReadUpdate(now int64, to RegionID, w *UpdateWriter, u *Update) bool {
	p := &s.partitions[u.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	r := s.commons.regions.Load()
	u.Time, u.Flags, w.buf = p.time(limit.Clamp(now)), 0, w.buf[:0]
	l := r.link(p, to, u.Time)
	if l == nil || !l.sending {
		return false
	}
	if u.Time-l.sentAll > timely {
		u.Flags |= UpdateOld
	}
	if l.sentAll == 0 && r.cold(p, u.Time) {
		u.Flags |= UpdateCold
	}
	left := l.compact()
	for _, name := range l.unsent[max(left-batchEntries, 0):] {
		p.touch(name)
		p.touch(ownID(name, 0).hash())
	}
	for ; left > 0 && len(w.buf) < updateBytes; left-- {
		w.append(p, l.unsent[left-1], r.rules, u)
	}
	l.unsent = l.unsent[:left]
	if left > 0 {
		u.Flags |= UpdateMore
	} else {
		l.sentAll = u.Time
	}
	if left == 0 && cap(l.unsent) > 2*batchEntries {
		l.unsent = nil
	}
	u.States = slices.Clone(w.buf)
	w.Bytes += len(w.buf)
	return true
}

// cold reports whether a partition has lost buckets that a global rule would still count.
func (r *regions) cold(p *partition, now int64) bool {
	if p.replayable() == nil {
		for _, rule := range r.rules {
			if p.row.coldAt(rule, now) {
				return true
			}
		}
	}
	return false
}

// append writes the state of one bucket.
func (w *UpdateWriter) append(p *partition, name Hash, inForce map[Hash]*Rule, u *Update) {
	var rule *Rule
	i := p.find(name)
	if i >= 0 {
		rule = p.ruleOf(i)
		if newest := inForce[rule.Hash]; newest != nil && rule.Version < newest.AfreshSince {
			rule = nil // its next charge resets it
		}
	}
	if rule != nil && rule.Limit.Drains() {
		for place := uint64(1); place < ownPlaces && u.Flags&UpdateOld != 0; place++ { // these change only between series
			w.appendTotal(p, ownID(name, place), rule, u.Time)
		}
		w.appendTotal(p, ownID(name, 0), rule, u.Time)
		return
	}
	var e entry
	if rule != nil {
		w.cells = p.copyOut(&e, &p.slots[i], u.Time, w.cells[:0])
	}
	w.begin(e.rule, name)
	if e.rule != nil {
		e.gen, e.until = 0, 0
		w.buf = e.append(w.buf, w.cells, u.Time)
	}
}

func (w *UpdateWriter) appendTotal(p *partition, id recordID, rule *Rule, at int64) {
	if i := p.find(id.hash()); i >= 0 && p.slots[i].until > at {
		own := &p.slots[i]
		w.begin(rule, id.of)
		for _, n := range [...]int64{at - own.state.A, counted(own.state.B), at - own.last, at - (own.until - ownHold)} {
			w.buf = binary.AppendVarint(w.buf, n)
		}
	}
}

// begin writes the rule, which may be nil, and the name of a bucket.
func (w *UpdateWriter) begin(rule *Rule, name Hash) {
	place := w.places[rule]
	if place == 0 && rule != nil {
		if w.places == nil {
			w.places = map[*Rule]uint64{}
		}
		numbers := AppendRule(nil, &Rule{Limit: rule.Limit, Hash: rule.Hash})
		w.Limits, w.Bytes = append(w.Limits, numbers), w.Bytes+len(numbers)
		place = uint64(len(w.Limits))
		w.places[rule] = place
	}
	w.buf = binary.AppendUvarint(w.buf, place)
	w.buf = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(w.buf, name.Hi), name.Lo)
}
