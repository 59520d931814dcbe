package overlay

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
)

// An entry is what the node has admitted of one bucket.
type entry struct {
	name       bucket.Hash
	rule       *bucket.Rule // the newest that charged it
	share      limit.Share
	asked      int64             // time of the latest charge
	opened     int64             // time of the first hit that is not closed
	hold       time.Duration     // for how long from then on the hits may be cancelled
	generation bucket.Generation // of its base
	unsent     bool              // it is in its partition's list
	wasReset   bool              // its receipts may be of several generations
	account    account
}

// entryBytes is what an entry takes, with its places in the map and the two lists.
const entryBytes = 208

// A partition is the entries of one slice of the key space. mu guards all of it.
type partition struct {
	mu      sync.Mutex
	byName  map[bucket.Hash]*entry
	entries []*entry
	unsent  []*entry // with hits to close, oldest first
	heap    limit.Heap
	memory  *sharedBudget // of the heap's budget

	deferred  []bucket.Tally                // oldest first
	deferrals map[deferral]*bucket.Deferred // of those tallies
}

// A question is a charge and all that its answer depends on.
type question struct {
	*bucket.Charge
	now        int64
	asked      int64 // hits that must fit: none of a report or a return
	right      int64
	take       bool
	peek       bool // the entry must not change
	base       bucket.Status
	generation bucket.Generation
}

// charge answers q by the entry of a name, and returns the entry if it counts more hits now. ok is
// false if memory has no room for hits that fit. mu is held.
func (p *partition) charge(status *bucket.Status, store *bucket.Store, name bucket.Hash, q *question) (charged *entry, ok bool) {
	m := limit.Place{Heap: &p.heap}
	e := p.byName[name]
	if shut := q.Rule.Limit.Count == 0; e == nil || shut {
		var fresh limit.Share
		q.Rule.Limit.StepShare(status, &fresh, &m, q.now, q.asked, q.right, &q.base, false)
		if shut || !q.take || q.Intent == bucket.Return || q.Intent == bucket.Ask && !status.Allowed {
			return nil, true
		}
		if e = p.add(name, q.Rule); e == nil {
			return nil, false
		}
		e.generation = q.generation
	}
	if q.peek {
		e, m.Heap = p.copyOf(e)
	}
	e.wasReset = e.wasReset || max(e.generation, 1) != max(q.generation, 1)
	if e.generation != 0 && e.generation < q.generation { // the key was reset
		e.rule.Limit.ClearShare(&e.share, &m.Arena)
	}
	e.generation, e.asked = q.generation, q.now
	if how, replaces := q.Rule.Replaces(e.rule); replaces {
		q.Rule.Limit.ConvertShare(&e.rule.Limit, how, &e.share, &m, q.now, store.NewPermit)
		e.rule = q.Rule
	}
	l := &e.rule.Limit
	if e.rule.PartitionMode == bucket.PartitionOpen && q.base.Allowed {
		// The base may have the delivered hits too. So only the others must fit what it has left, and all must fit the limit.
		q.base.Remaining = min(q.base.Remaining+l.Delivered(&e.share, &m.Arena, q.now), q.base.Limit)
	}
	switch {
	case !q.take:
	case q.Intent == bucket.Return:
		l.GiveBackShare(&e.share, &m, q.now, q.Hits)
	case q.Intent == bucket.Report:
		if !l.ReportShare(&e.share, &m, q.now, q.Hits, q.right, &q.base) {
			return nil, false
		}
		charged = e
	case l.Algorithm == bucket.Concurrency:
		m.Permit = store.NewPermit(q.Hits)
	}
	if ok = l.StepShare(status, &e.share, &m, q.now, q.asked, q.right, &q.base, q.take); ok && q.take && status.Allowed {
		charged = e
	}
	return charged, ok
}

// copyOf returns a copy of an entry, and the heap that has its cells. mu is held.
func (p *partition) copyOf(e *entry) (*entry, *limit.Heap) {
	copied, heap := new(*e), &limit.Heap{Budget: limit.NewBudget(math.MaxInt64)}
	e.rule.Limit.RehomeShare(&copied.share, &p.heap.Arena, heap)
	return copied, heap
}

// add returns a new entry, nil if memory has no room for it. mu is held.
func (p *partition) add(name bucket.Hash, rule *bucket.Rule) *entry {
	if !p.memory.reserve(accountOf(rule), entryBytes, entryRatio) {
		return nil
	}
	if p.byName == nil {
		p.byName = map[bucket.Hash]*entry{}
	}
	e := &entry{name: name, rule: rule, account: accountOf(rule)}
	p.byName[name], p.entries = e, append(p.entries, e)
	return e
}

// sweep frees the entries that count nothing any more. Of those without hits to close that were last asked before
// idle, it frees the balances, and all if memory is short.
func (p *partition) sweep(now, idle int64, short bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.entries = slices.DeleteFunc(p.entries, func(e *entry) bool {
		over := !e.unsent && e.asked < idle && (short || e.rule.Limit.IsBalance())
		if !over && !e.rule.Limit.NeutralShare(&e.share, &p.heap.Arena, now) {
			return false
		}
		e.rule.Limit.ClearShare(&e.share, &p.heap.Arena)
		e.unsent = false
		delete(p.byName, e.name)
		p.memory.release(e.account, entryBytes)
		return true
	})
	p.unsent = slices.DeleteFunc(p.unsent, func(e *entry) bool { return !e.unsent })
	p.heap.Arena.Trim(p.heap.Budget)
	if len(p.entries) == 0 {
		p.byName, p.entries, p.unsent = nil, nil, nil // a map never shrinks
	}
}
