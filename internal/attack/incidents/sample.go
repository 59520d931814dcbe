package incidents

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch/tap"
)

const (
	maxDomains   = 256 // with a document, that are watched at a time
	maxStrangers = 8   // domains without a document, beside those
	leastCost    = 256 // bytes that a check takes of the budget
	fullMembers  = 4   // beyond so many members, they share the budget of so many
	maxWeight    = 1 << 20
	roundSeconds = int64(detect.Round / time.Second)
)

// A lane is one domain's part of the sample. The sampler's mutex guards all but weight.
type lane struct {
	weight   atomic.Int64 // a check is kept with a probability of 1/weight
	stranger bool         // the domain has no document
	used     int64        // the second of its latest check
	// In bytes of this second: what all its checks would have taken, what they took, and where weight doubles.
	demand, spent, limit int64
}

// A sampler keeps checks within a budget of bytes a second, which it divides evenly among the domains that need it.
// A check stands for the inverse of the probability with which it was kept, so sums of weights are unbiased.
type sampler struct {
	room   int                              // bytes of a sample
	lanes  atomic.Pointer[map[string]*lane] // replaced under mu
	full   [2]atomic.Bool                   // no lane is left for: domains with a document, strangers
	left   atomic.Pointer[string]           // a domain that has found no lane since the last sample
	second atomic.Int64                     // since the Unix epoch; stored under mu
	share  atomic.Int64                     // of the budget, in thousandths

	mu           sync.Mutex // guards the next five; a question holds it only to swap kept and spare
	kept         []byte     // records
	began        int64      // the second of the first record
	spent, level int64      // bytes of this second: taken by all lanes, and each one's fair share
	demands      []int64

	asking sync.Mutex // guards the rest; checks never take it
	spare  []byte
	early  []byte // records that were taken out of kept to erase some
}

func newSampler(room int) *sampler {
	s := &sampler{room: room}
	s.lanes.Store(&map[string]*lane{})
	s.share.Store(1000)
	return s
}

// budget returns the bytes of a second. A sample has room for 14 of them.
func (s *sampler) budget() int64 { return int64(s.room) / 14 * s.share.Load() / 1000 }

// Watch implements [tap.Watcher].
func (t *Tracker) Watch(v *tap.View) {
	if t.blind() {
		return
	}
	s := t.sampler
	if second := v.Batch.At / int64(time.Second); second > s.second.Load() {
		s.roll(second)
	}
	var l *lane
	var domain string
	for c := range v.Sample() {
		if v := c.Verdict; v.Err != nil || v.Reason == limiter.Exempt && v.By != "" || len(c.Request.Attributes) == 0 {
			continue
		}
		if c.Request.Domain != domain {
			domain = c.Request.Domain
			if l = (*s.lanes.Load())[domain]; l == nil {
				l = s.admit(domain, !v.Policies.Has(domain))
			}
		}
		if l == nil {
			continue
		}
		if weight := l.weight.Load(); weight == 1 || rand.Int64N(weight) == 0 {
			var room [maxRecord]byte
			s.keep(l, weight, appendRecord(room[:0], c, v.Batch.At, weight*int64(v.Weight)))
		}
	}
}

// warnOfDomain logs that there is no room to follow a domain, at most once in ten minutes.
func (t *Tracker) warnOfDomain(domain string) {
	now, last := t.cfg.Clock.Now(), t.warned.Load()
	if now-last >= int64(10*time.Minute) && t.warned.CompareAndSwap(last, now) {
		t.cfg.Logger.Warn("too many domains have checks: some are not evaluated for attacks", "domain", domain,
			"most_with_a_document", maxDomains, "most_without", maxStrangers, condition.Every(10*time.Minute))
	}
}

// admit returns a new lane for a domain, nil if none is left.
func (s *sampler) admit(domain string, stranger bool) *lane {
	full, left := &s.full[0], maxDomains
	if stranger {
		full, left = &s.full[1], maxStrangers
	}
	if full.Load() && s.left.Load() != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	lanes := *s.lanes.Load()
	for _, l := range lanes {
		if l.stranger == stranger {
			left--
		}
	}
	if l := lanes[domain]; l != nil {
		return l
	}
	if left <= 0 {
		full.Store(true)
		s.left.Store(new(strings.Clone(domain)))
		return nil
	}
	l := &lane{stranger: stranger, used: s.second.Load(), limit: s.budget() / int64(len(lanes)+1)}
	l.weight.Store(1)
	lanes = maps.Clone(lanes)
	lanes[string([]byte(domain))] = l // the request's text may lie in a buffer
	s.lanes.Store(&lanes)
	return l
}

// keep adds a record. In a burst, the weight of a lane doubles with each sixteenth of its share beyond that share.
func (s *sampler) keep(l *lane, weight int64, record []byte) {
	cost := int64(max(len(record), leastCost))
	s.mu.Lock()
	defer s.mu.Unlock()
	l.used, l.demand, l.spent, s.spent = s.second.Load(), l.demand+weight*cost, l.spent+cost, s.spent+cost
	if s.spent > s.budget() && l.spent > l.limit {
		l.weight.Store(min(2*l.weight.Load(), maxWeight))
		l.limit = l.spent + s.level/16
	}
	if len(s.kept) == 0 {
		s.began = l.used
	}
	if len(s.kept)+len(record) <= s.room {
		s.kept = append(s.kept, record...)
	}
}

// roll begins a second: it sets the weights by the demands of the one before, and frees idle lanes.
func (s *sampler) roll(second int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.second.Load()
	if second <= before {
		return
	}
	s.second.Store(second)
	if second-s.began > 2*roundSeconds { // no leader has asked
		s.kept = s.kept[:0]
	}
	lanes, anyIdle := *s.lanes.Load(), false
	idle := func(_ string, l *lane) bool { return second-l.used > roundSeconds }
	s.demands = s.demands[:0]
	for name, l := range lanes {
		l.demand /= second - before
		s.demands, anyIdle = append(s.demands, l.demand), anyIdle || idle(name, l)
	}
	level, short := fairShare(s.demands, s.budget())
	for _, l := range lanes {
		weight := int64(1)
		if short {
			weight = min(max((l.demand+level-1)/level, 1), maxWeight)
		}
		l.weight.Store(weight)
		l.demand, l.spent, l.limit = 0, 0, level
	}
	s.spent, s.level = 0, level
	if anyIdle {
		rest := maps.Clone(lanes)
		maps.DeleteFunc(rest, idle)
		s.lanes.Store(&rest)
		s.full[0].Store(false)
		s.full[1].Store(false)
	}
}

// fairShare returns the most that each demand gets of a budget, and whether any is above that. It sorts demands.
func fairShare(demands []int64, budget int64) (level int64, short bool) {
	slices.Sort(demands)
	left := budget
	for i, d := range demands {
		if even := left / int64(len(demands)-i); d > even {
			return max(even, 1), true
		}
		left -= d
	}
	return budget / int64(max(len(demands), 1)), false
}

// takeLocked appends all records to b, and forgets them. The caller holds asking.
func (s *sampler) takeLocked(b []byte) []byte {
	s.mu.Lock()
	s.kept, s.spare = s.spare[:0], s.kept
	s.mu.Unlock()
	if len(s.early)+len(s.spare) <= s.room {
		b = append(b, s.early...)
	}
	s.early = nil
	return append(b, s.spare...)
}
