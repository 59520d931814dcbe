// Package usage counts the top keys of each policy, and the top values of attributes in each domain.
//
// Each policy, and each attribute of a domain, is a group with sketches for spans of time. Checks go to the
// group's open sketch, which is closed after ten seconds. Closed sketches never change, so questions and
// the merging of old spans read them without the lock that checks take. All groups share one budget of
// memory, and the largest group gives way first.
package usage

import (
	"encoding/binary"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/sketch"
	"github.com/weir-io/weir/internal/watch/tap"
)

// checksPerLock is after how many checks of a batch others get a turn at the lock.
const checksPerLock = 128

// A Counter is safe for concurrent use.
type Counter struct {
	cfg        watch.Config
	asker      *fanout.Asker
	attributes []string
	sent       []bool // for each attribute: requests carry it, and it is not derived
	limit      int    // of held

	// turn is held by the one question, Forget or tidying that runs, which bounds their memory.
	turn chan struct{}

	stripes []stripe
	// span numbers the span of time of which the stripes have checks.
	span atomic.Int64

	mu        sync.Mutex // guards all below, and the groups
	groups    map[groupID]*group
	recent    []*group // used last: for each attribute, and then for a policy
	largest   bySize
	strangers map[string]int // the groups of each domain that had no policies
	slots     int            // the most groups that the map has had
	held      int            // bytes
	looks     looks
}

// New returns a Counter, and has it answer the questions of other members.
func New(cfg watch.Config) *Counter {
	c := &Counter{
		cfg: cfg, attributes: cfg.Namer.Attributes(), turn: make(chan struct{}, 1),
		limit:  int(cfg.Memory - cfg.Memory/8), // the rest is for the work of a question
		groups: map[groupID]*group{}, strangers: map[string]int{}, stripes: make([]stripe, runtime.GOMAXPROCS(0)),
	}
	c.asker = fanout.NewAsker(cfg.Members, cfg.Logger)
	c.recent = make([]*group, len(c.attributes)+1)
	for _, name := range c.attributes {
		c.sent = append(c.sent, !reserved.Name(name))
	}
	cfg.Members.Handle(topic, c.answer)
	return c
}

// Bytes returns the memory that is held.
func (c *Counter) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.held)
}

// Watch implements [tap.Watcher].
func (c *Counter) Watch(v *tap.View) {
	c.flushBeforeSpan(v.Batch.At)
	seed := seedOf(v)
	if v.Skipped() {
		c.gatherSkipped(v, seed)
		return
	}
	checks := 0
	if v.Weight > 1 {
		checks = c.noteDistinct(v, seed)
	}
	seen, looked := 0, 0
	c.mu.Lock()
	defer c.mu.Unlock()
	for check := range v.Sample() {
		if check.Verdict.Err != nil {
			continue
		}
		if keys, values := c.countKeys(v, check), c.countValues(v, check, seed); keys && values {
			looked++
		}
		if seen++; seen%checksPerLock == 0 {
			c.mu.Unlock()
			c.mu.Lock()
		}
	}
	c.looks.add(v.Batch.At, share{uint64(max(checks, seen)), uint64(looked), uint64(v.Weight)})
}

var seedPurpose = []byte("\xfeusage")

// seedOf returns what makes the hashes of values the same at all members, and unknown to clients.
func seedOf(v *tap.View) uint64 {
	mac := v.Policies.MAC(seedPurpose)
	return binary.BigEndian.Uint64(mac[:])
}

func countsOf(v *tap.View, denied bool) sketch.Counts {
	if denied {
		return sketch.Counts{uint64(v.Weight), uint64(v.Weight)}
	}
	return sketch.Counts{uint64(v.Weight)}
}

// countKeys counts a check once for each of its policies, and reports whether all have a group.
func (c *Counter) countKeys(v *tap.View, check *tap.Check) (all bool) {
	if check.Verdict.Reason == limiter.Blocked {
		return c.countBlocked(v, check)
	}
	all = true
	for rest := check.Verdict.Limits; len(rest) > 0; {
		first, denied := &rest[0], false
		for len(rest) > 0 && rest[0].Policy == first.Policy {
			denied, rest = denied || !rest[0].Allowed, rest[1:]
		}
		g := c.groupOf(momentOf(v), groupID{domain: first.Policy.Domain, name: first.Policy.Name}, &c.recent[len(c.attributes)])
		if g == nil {
			all = false
		} else if n := countsOf(v, denied); !g.open.Bump(first.Hash.Hi, n, first.Shadow) {
			c.insert(g, first.Hash.Hi, n, first.Shadow, check.Key(first))
		}
	}
	return all
}

// countBlocked counts a blocked check, and reports whether it has a group. As in violations, the list or the record that
// has blocked it stands for the policy.
func (c *Counter) countBlocked(v *tap.View, check *tap.Check) bool {
	g := c.groupOf(momentOf(v), groupID{domain: check.Request.Domain, name: check.Verdict.By}, &c.recent[len(c.attributes)])
	if g == nil {
		return false
	}
	attribute, hash := check.Blocked()
	if n := countsOf(v, true); !g.open.Bump(hash.Hi, n, false) {
		c.insert(g, hash.Hi, n, false, check.KeyOf(attribute))
	}
	return true
}

// countValues counts a check for each watched attribute that it has, and reports whether all have a group.
func (c *Counter) countValues(v *tap.View, check *tap.Check, seed uint64) (all bool) {
	all = true
	n := countsOf(v, !check.Verdict.Allowed)
	for place, name := range c.attributes {
		raw := check.Raw(name)
		if raw == "" {
			continue
		}
		g := c.groupOf(momentOf(v), groupID{domain: check.Request.Domain, name: name, values: true}, &c.recent[place])
		if g == nil {
			all = false
		} else if hash := xxh3.HashStringSeed(raw, seed); !g.open.Bump(hash, n, false) {
			c.insert(g, hash, n, false, check.Value(name))
		}
	}
	return all
}

// A value is the hash of the value of the attribute at a place in Counter.attributes.
type value struct {
	hash  uint64
	place int
}

// noteDistinct shows the values of all checks to the distinct counts, since those cannot be scaled up from a
// sample. It leaves out derived attributes, which are costly to read. It returns the number of checks.
func (c *Counter) noteDistinct(v *tap.View, seed uint64) (checks int) {
	var room [128]value
	values, domain := room[:0], ""
	for _, run := range v.Runs() {
		if !tap.Counts(run.Request) || run.Verdict.Err != nil {
			continue
		}
		checks += run.Len()
		if run.Request.Domain != domain {
			c.noteValues(v, domain, values)
			values, domain = room[:0], run.Request.Domain
		}
		for i := run.From; i < run.To; i++ {
			r := &v.Batch.Requests[i]
			if len(values)+len(r.Attributes) > len(room) {
				c.noteValues(v, domain, values)
				values = room[:0]
			}
			values = c.appendValues(values, r, seed)
		}
	}
	c.noteValues(v, domain, values)
	return checks
}

func (c *Counter) appendValues(values []value, r *limiter.Request, seed uint64) []value {
	for _, a := range r.Attributes {
		if place := slices.Index(c.attributes, a.Key); place >= 0 && c.sent[place] && a.Value != "" {
			values = append(values, value{xxh3.HashStringSeed(a.Value, seed), place})
		}
	}
	return values
}

// noteValues adds values to the distinct counts, one attribute after the other. It overwrites them.
func (c *Counter) noteValues(v *tap.View, domain string, values []value) {
	if len(values) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(values) > 0 {
		place, others := values[0].place, values[:0]
		g := c.groupOf(momentOf(v), groupID{domain: domain, name: c.attributes[place], values: true}, &c.recent[place])
		if g != nil {
			c.reserve(g)
		}
		for _, val := range values {
			if val.place != place {
				others = append(others, val)
			} else if g != nil {
				g.open.Note(val.hash)
			}
		}
		values = others
	}
	c.trim()
}
