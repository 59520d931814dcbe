package stats

import (
	"math/bits"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch/tap"
)

// Places in counts. A check is one of the first three. For a policy, allowed means that it did not deny the check.
const (
	allowed = iota
	denied
	failed
	degraded
	shadowDenied
	kinds
)

// counts are the checks of a row in some span of time.
type counts [kinds]uint64

func (c *counts) checks() uint64 { return c[allowed] + c[denied] + c[failed] }

func (c *counts) add(more counts) {
	for i, n := range more {
		c[i] += n
	}
}

// Watch implements [tap.Watcher]. It counts every check of the batch, not the sample.
func (s *Series) Watch(v *tap.View) {
	b := v.Batch
	if second := b.At / int64(time.Second); second > s.second.Load() {
		s.turn(second)
	}
	t := tally{rows: s.rows, snapshot: v.Policies, index: s.rows.indexOf(v.Policies)}
	for _, run := range v.Runs() {
		if tap.Counts(run.Request) {
			t.add(run.Request, run.Verdict, uint32(run.Len()))
		}
	}
	if t.taken == 0 {
		return
	}
	for taken := t.taken; taken != 0; taken &= taken - 1 {
		t.places[bits.TrailingZeros16(taken)].flush()
	}
	s.took[binOf(v.Took)].Add(1)
}

// A tally gathers the counts of one batch, so that shared counters are touched once a batch and not once a check.
// Two rows that fall on one place take turns.
type tally struct {
	rows     *rows
	snapshot *policy.Snapshot
	index    *index
	domain   *row // of the check before
	inline   *row // of the inline limit before
	taken    uint16
	places   [16]place
}

type place struct {
	of *row
	n  [kinds]uint32
}

func (p *place) flush() {
	for i := range p.n {
		if p.n[i] > 0 {
			p.of.counts[i].Add(uint64(p.n[i]))
		}
	}
}

// at returns the counts that are gathered for a row. They are valid until the next call.
func (t *tally) at(r *row) *[kinds]uint32 {
	p := &t.places[r.id%uint32(len(t.places))]
	if p.of != r {
		t.move(p, r)
	}
	return &p.n
}

func (t *tally) move(p *place, r *row) {
	if p.of != nil {
		p.flush()
	}
	*p = place{of: r}
	t.taken |= 1 << (r.id % uint32(len(t.places)))
}

// add counts a number of checks with the same outcome.
func (t *tally) add(r *limiter.Request, v *limiter.Verdict, checks uint32) {
	if v.Err != nil {
		t.at(t.rows.ofFailed(t.snapshot, r.Domain, v.Err))[failed] += checks
		return
	}
	if t.domain == nil || t.domain.domain != r.Domain {
		t.domain = t.rows.ofDomain(t.snapshot, r)
	}
	var isDegraded, anyShadow uint32
	if v.Degraded != 0 {
		isDegraded = checks
	}
	for i := 0; i < len(v.Limits); {
		p, outcome, shadow := v.Limits[i].Policy, allowed, uint32(0)
		for ; i < len(v.Limits) && v.Limits[i].Policy == p; i++ {
			switch l := &v.Limits[i]; {
			case l.Allowed:
			case l.Shadow:
				shadow, anyShadow = checks, checks
			case !v.Allowed:
				outcome = denied
			}
		}
		n := t.at(t.ofPolicy(p))
		n[outcome] += checks
		n[degraded] += isDegraded
		n[shadowDenied] += shadow
	}
	n := t.at(t.domain)
	if v.Allowed {
		n[allowed] += checks
	} else {
		n[denied] += checks
	}
	n[degraded] += isDegraded
	n[shadowDenied] += anyShadow
}

// ofPolicy returns the row of a policy of the present check.
func (t *tally) ofPolicy(p *policy.CompiledPolicy) *row {
	switch {
	case p.Ordinal < 0:
		if t.inline == nil || t.inline.domain != p.Domain {
			t.inline = t.rows.find(name{p.Domain, p.Name}, inlineNames)
		}
		return t.inline
	case t.index == nil || p.Ordinal >= len(t.index.rows):
		return t.rows.find(name{p.Domain, p.Name}, ownNames)
	}
	known := &t.index.rows[p.Ordinal]
	r := known.Load()
	if r == nil {
		r = t.rows.find(name{p.Domain, p.Name}, ownNames)
		known.Store(r)
	}
	return r
}
