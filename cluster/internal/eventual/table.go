package eventual

import (
	"slices"
	"sync"

	"github.com/weir-io/weir/bucket"
)

// A table has room for 131,072 buckets in 8 MiB. Each bucket can lie in one set.
const (
	shards  = 64
	sets    = 256 // of a shard
	setSize = 8
)

// A Table holds what one node knows of other nodes' buckets. The zero Table is ready, and takes its memory when it is first used.
type Table struct{ shards [shards]shard }

type shard struct {
	mu   sync.Mutex // guards the rest
	sets *[sets]set
	due  []place  // the entries with unsent hits, each once
	_    [24]byte // fills the cache line
}

// A set has the names of its buckets apart from their entries, so a search reads two cache lines.
type set struct {
	names   [setSize]bucket.Hash
	entries [setSize]entry
}

// A place is that of an entry in its shard.
type place struct{ set, slot uint8 }

// lock locks and returns the shard of a charge's bucket.
func (t *Table) lock(c *bucket.Charge) *shard {
	s := &t.shards[c.Bucket().Hi%shards]
	s.mu.Lock()
	if s.sets == nil {
		s.sets = new([sets]set)
	}
	return s
}

func (s *shard) entry(at place) *entry { return &s.sets[at.set].entries[at.slot] }

// find returns the place of a charge's bucket. If there is none, the result names its set.
func (s *shard) find(c *bucket.Charge) (at place, ok bool) {
	name := c.Bucket()
	at.set = uint8(name.Hi / shards % sets)
	in := &s.sets[at.set]
	for at.slot = range setSize {
		if in.names[at.slot] == name && in.entries[at.slot].rule != nil {
			return at, true
		}
	}
	return at, false
}

// findOrAdd is find that adds a missing bucket. It evicts the entry whose response is the oldest among those that are not
// pinned, and reports false if all are.
func (s *shard) findOrAdd(m Moment, c *bucket.Charge) (at place, ok bool) {
	if at, ok = s.find(c); ok {
		return at, true
	}
	in := &s.sets[at.set]
	for slot := range uint8(setSize) {
		if e := &in.entries[slot]; !e.isPinned(m) && (!ok || e.began < in.entries[at.slot].began) {
			at.slot, ok = slot, true
		}
	}
	if ok {
		in.names[at.slot], in.entries[at.slot] = c.Bucket(), entry{rule: c.Rule}
	}
	return at, ok
}

func (s *shard) addUnsent(at place, hits int64) {
	e := s.entry(at)
	if e.unsent == 0 {
		s.due = append(s.due, at)
	}
	e.unsent += hits
}

// TakeReports appends one report for each bucket with unsent hits. The caller must pass each to [Table.Confirm] once.
func (t *Table) TakeReports(reports []bucket.Charge) []bucket.Charge {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		for _, at := range s.due {
			reports = append(reports, s.takeReport(at))
		}
		s.due = s.due[:0]
		s.mu.Unlock()
	}
	return reports
}

// TakeReportOf is TakeReports for the bucket of one charge.
func (t *Table) TakeReportOf(reports []bucket.Charge, c *bucket.Charge) []bucket.Charge {
	s := t.lock(c)
	defer s.mu.Unlock()
	at, ok := s.find(c)
	if !ok || s.entry(at).unsent == 0 {
		return reports
	}
	s.due = slices.DeleteFunc(s.due, func(due place) bool { return due == at })
	return append(reports, s.takeReport(at))
}

func (s *shard) takeReport(at place) bucket.Charge {
	e := s.entry(at)
	key, hits := s.sets[at.set].names[at.slot].Xor(e.rule.Hash), e.unsent
	e.unsent = 0
	return bucket.Charge{Hash: key, Rule: e.rule, Hits: hits, Intent: bucket.Report, Estimated: true}
}
