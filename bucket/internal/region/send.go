package region

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// Beat is how often a partition sends an update although nothing has changed.
const Beat = time.Second

// UpdateFlags describe an [Update]. The numbers are those of the wire protocol.
type UpdateFlags uint32

// The flags.
const (
	UpdateOld  UpdateFlags = 1 << iota // some changes have waited for long
	UpdateMore                         // further buckets wait
	UpdateCold                         // the sender has lost buckets, so one that it does not send may have hits
	// UpdateReadsLogs says that all nodes of the sender's region read sliding windows as logs. A region of
	// v0.11.0 sends two windows until it has seen this flag.
	UpdateReadsLogs
)

// An Update carries the states of some global buckets of one partition to another region. A series of updates begins with
// all buckets, and goes on with those that change.
type Update struct {
	Partition int
	Series    uint32 // from 1 to MaxSeries
	Number    uint64 // from 0
	Flags     UpdateFlags
	// Time is when the states were read.
	Time int64
	// Lost is when the sender has lost counts that may still count, or 1. Only the first pass of a series says it.
	Lost int64
	// States has for each bucket the place of its limit plus one, its name, and an entry or a total. A bucket without
	// hits has only a 0 and its name.
	States []byte
}

// MaxSeries is the highest [Update.Series].
const MaxSeries = slots.StartedCold - 1

// An UpdateWriter collects the limits that the updates of one message name. The zero UpdateWriter is ready.
type UpdateWriter struct {
	Limits [][]byte
	// Bytes is the size of the limits and states so far.
	Bytes int

	places map[sentRule]uint64
	cells  []limit.Cell
	buf    []byte
	// last is the rule that was named last, and place is its place.
	last  sentRule
	place uint64
}

// Send switches on or off that a partition remembers its changes for a region. When it is switched on, every
// global bucket counts as changed. It reports false if the partition does not serve.
func (x *Exchange) Send(now int64, partition int, to RegionID, on bool) bool {
	p := x.links[partition]
	p.table.Lock()
	defer p.table.Unlock()
	r := x.others.Load()
	l := p.link(r, to, p.table.Time(limit.Clamp(now)))
	if l == nil {
		return false
	}
	p.passOn() // so that this link does not get them later
	l.sending, l.unsent, l.sentAll = on, nil, 0
	if !on {
		return true
	}
	p.oweHeld(l, to)
	for s, rule := range p.table.All() {
		if rule.Global || r.rules[rule.Hash] != nil {
			l.unsent = append(l.unsent, s.Name())
		}
	}
	return true
}

// Changed records the change of a window or a log for the other regions. CountOwn records those of token buckets.
func (p *Links) Changed(name rules.Hash, was, is *rules.Rule) {
	if sendsState(is) || sendsState(was) {
		p.markUnsent(name)
	}
}

func sendsState(rule *rules.Rule) bool { return rule.Global && !rule.Limit.Drains() }

// markUnsent records that a bucket is to be sent to all regions.
func (p *Links) markUnsent(name rules.Hash) {
	if slices.Contains(p.fresh[:p.freshNames], name) {
		return
	}
	if p.freshNames == len(p.fresh) {
		p.passOn()
	}
	p.fresh[p.freshNames] = name
	p.freshNames++
}

// passOn gives the fresh names to the links. It keeps at most about two names for each slot. A region that falls further
// behind gets all buckets again.
func (p *Links) passOn() {
	fresh := p.fresh[:p.freshNames]
	if len(fresh) == 0 {
		return
	}
	p.freshNames = 0
	for i := range p.each {
		l := &p.each[i]
		if !l.sending {
			continue
		}
		l.unsent = append(l.unsent, fresh...)
		most := 2*p.table.Live() + slots.BatchEntries
		if len(l.unsent) <= most {
			continue
		}
		left := l.compact()
		if left > most*3/4 {
			l.sending, l.unsent = false, nil
		}
	}
}

// compact removes repeated names, and returns how many are left.
func (l *link) compact() int {
	slices.SortFunc(l.unsent, func(a, b rules.Hash) int { return cmp.Compare(a.Hi, b.Hi) })
	l.unsent = slices.Compact(l.unsent)
	return len(l.unsent)
}

// updateBytes is the size from which an update takes no more buckets. It bounds one hold of a partition's lock.
const updateBytes = 8 << 10

// ReadUpdate fills in the flags, the time and the states of the next update of u.Partition. It reports false if changes
// are no longer remembered, as after a hand-over: the caller must then begin a new series with [Exchange.Send].
func (x *Exchange) ReadUpdate(now int64, to RegionID, w *UpdateWriter, u *Update) bool {
	p := x.links[u.Partition]
	p.table.Lock()
	defer p.table.Unlock()
	r := x.others.Load()
	u.Time, u.Flags, u.Lost, w.buf = p.table.Time(limit.Clamp(now)), 0, 0, w.buf[:0]
	p.passOn()
	l := p.link(r, to, u.Time)
	if l == nil || !l.sending {
		return false
	}
	u.Flags |= UpdateReadsLogs
	if u.Time-l.sentAll > timely {
		u.Flags |= UpdateOld
	}
	if l.sentAll == 0 && r.cold(p, u.Time) {
		u.Flags |= UpdateCold
	}
	if l.sentAll == 0 {
		u.Lost = r.lostAt(p, u.Time)
	}
	left := len(l.unsent)
	if left > len(p.fresh) { // fewer mostly came at once, and then none is repeated
		left = l.compact()
	}
	for _, name := range l.unsent[max(left-slots.BatchEntries, 0):] {
		p.table.Glance(name)
		if r.totals {
			own := record.OwnOf(p.table, name, 0)
			p.table.Glance(own.Slot())
		}
	}
	for ; left > 0 && len(w.buf) < updateBytes; left-- {
		w.append(p, l.unsent[left-1], r.rules, u)
	}
	l.unsent = l.unsent[:left]
	p.oweBacklogs(l, u.Time)
	if !l.takesBack {
		l.owed = nil
	}
	for ; len(l.owed) > 0 && len(w.buf) < updateBytes; l.owed = l.owed[1:] {
		w.appendOwed(p, l.owed[0], to, r, u)
	}
	if left > 0 || len(l.owed) > 0 {
		u.Flags |= UpdateMore
	} else {
		l.sentAll = u.Time
	}
	if left == 0 && cap(l.unsent) > 2*slots.BatchEntries {
		l.unsent = nil
	}
	u.States = slices.Clone(w.buf)
	w.Bytes += len(w.buf)
	return true
}

// cold reports whether a partition has lost buckets that a global rule would still count.
func (r *regions) cold(p *Links, now int64) bool {
	if p.table.AwaitsCopy() {
		for _, rule := range r.rules {
			if p.table.Cold().Affects(rule, now) {
				return true
			}
		}
	}
	return false
}

// append writes the state of one bucket.
func (w *UpdateWriter) append(p *Links, name rules.Hash, inForce map[rules.Hash]*rules.Rule, u *Update) {
	s, rule := p.table.Get(name)
	if rule != nil {
		if newest := inForce[rule.Hash]; newest != nil && rule.Version < newest.AfreshSince {
			rule = nil // its next charge resets it
		}
	}
	if rule != nil && rule.Limit.Drains() {
		for place := uint64(1); place < record.OwnPlaces && u.Flags&UpdateOld != 0; place++ { // these change only between series
			w.appendTotal(record.OwnOf(p.table, name, place), rule, u.Time)
		}
		w.appendTotal(record.OwnOf(p.table, name, 0), rule, u.Time)
		return
	}
	var e slots.Entry
	if rule != nil {
		w.cells = p.table.CopyReal(&e, &s, u.Time, w.cells[:0])
	}
	w.begin(ownRule(e.Rule), name)
	if e.Rule != nil {
		e.Gen, e.Until = 0, 0
		w.buf = e.Append(w.buf, w.cells, u.Time)
	}
}

func (w *UpdateWriter) appendTotal(own record.Own, rule *rules.Rule, at int64) {
	if t, ok := own.Total(at); ok {
		w.begin(ownRule(rule), own.Bucket())
		for _, n := range [...]int64{at - t.Began, t.Hits, at - t.Last, at - t.Drained} {
			w.buf = binary.AppendVarint(w.buf, n)
		}
	}
}

// A sentRule is a limit as an update names it. The zero sentRule is that of a bucket without hits.
type sentRule struct {
	// numbers has the limit.
	numbers *rules.Rule
	hash    rules.Hash
	// back is set for a state that is sent back to the region that has lost it. It travels as the rule's Yields.
	back bool
}

func ownRule(rule *rules.Rule) sentRule {
	if rule == nil {
		return sentRule{}
	}
	return sentRule{numbers: rule, hash: rule.Hash}
}

// begin writes the rule and the name of a bucket.
func (w *UpdateWriter) begin(rule sentRule, name rules.Hash) {
	if rule != w.last {
		w.last, w.place = rule, w.places[rule]
	}
	if w.place == 0 && rule.numbers != nil {
		if w.places == nil {
			w.places = map[sentRule]uint64{}
		}
		numbers := rules.AppendStoredRule(nil, &rules.Rule{Limit: rule.numbers.Limit, Hash: rule.hash, Yields: rule.back})
		w.Limits, w.Bytes = append(w.Limits, numbers), w.Bytes+len(numbers)
		w.place = uint64(len(w.Limits))
		w.places[rule] = w.place
	}
	w.buf = binary.AppendUvarint(w.buf, w.place)
	w.buf = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(w.buf, name.Hi), name.Lo)
}
