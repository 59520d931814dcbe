package accuracy

import (
	"slices"
	"sync"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch/tap"
)

// A page has the notes of one key.
type page struct {
	partition int

	mu       sync.Mutex // guards all below
	notes    []note     // never grows beyond its capacity
	grain    int
	state    note // of the bucket, if its kind is state
	rule     rule // of the notes
	source   *bucket.Rule
	version  bucket.PolicyVersion // of the policies that had source
	obstacle reason               // to judging by source
	most     int64                // that source admits at once
}

// check notes the answer of one limit to the i-th request, which so many checks of the batch got.
func (p *page) check(v *tap.View, i int, s *limiter.LimitStatus, checks int64) {
	b := v.Batch
	r := &b.Requests[i]
	n := note{Send: b.At, Recv: b.At + int64(v.Took), Hits: checks * s.Hits, One: s.Hits}
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.Limit.Rule != p.source || b.Version != p.version {
		p.learnLocked(v, s, n) // a peek converts a bucket too
	}
	if r.Peek || s.Hits == 0 {
		return
	}
	if r.Intent == bucket.Ask {
		n.Checks = checks
	}
	switch n.Kind, n.Why = p.classLocked(b, i, s); {
	case n.Kind == admitted && s.HasPermit():
		n.Permit = uint64(s.Receipt)
	case b.Repeated(&b.Verdicts[i]): // it tells nothing new about the bucket
	case n.Kind <= refused && (p.state.Kind != state || p.state.Send == n.Send): // the last word of the first batch
		p.state = note{Kind: state, Send: n.Send, Recv: n.Recv, Hits: p.most - s.Room(), One: int64(s.Reset)}
	}
	p.addLocked(&n)
}

// learnLocked takes the rule of a check.
func (p *page) learnLocked(v *tap.View, s *limiter.LimitStatus, at note) {
	r := ruleOf(s.Limit.Rule)
	if p.source != nil && r != p.rule {
		p.addLocked(&note{Kind: broken, Why: byPolicy, Send: at.Send, Recv: at.Recv})
	}
	p.rule, p.source, p.version, p.obstacle = r, s.Limit.Rule, v.Batch.Version, 0
	p.most = p.source.Limit.Most()
	spec := s.Policy.Spec()
	shared := spec != nil && (spec.LeaveFree != nil || spec.Borrow != nil || spec.Lends || spec.Eventual) // its answers depend on more than its count
	if !supported(p.source) || p.source.Global || shared {
		p.obstacle = byUnsupported
	} else if v.Policies.Rollout(s.Policy.Domain) != nil { // its arms share buckets
		p.obstacle = byPolicy
	}
}

// classLocked returns what the answer of a limit to the i-th request says about its bucket.
func (p *page) classLocked(b *limiter.Batch, i int, s *limiter.LimitStatus) (kind, reason) {
	switch intent, verdict := b.Requests[i].Intent, &b.Verdicts[i]; {
	case p.obstacle != 0:
		return broken, p.obstacle
	case verdict.Err != nil && intent == bucket.Return:
		return broken, byError
	case verdict.Err != nil:
		return unsure, byError
	case s.Degraded != 0:
		return broken, byDegraded
	case intent == bucket.Return:
		return broken, byAdjustment
	case s.Paused, b.Requests[i].MaxWait > 0 && p.source.Limit.Drains(): // the oracle knows no pauses and no booked turns
		return broken, byAdjustment
	case intent != bucket.Ask:
		return added, byAdjustment
	case s.Status.Limit != p.most: // the owner has newer numbers
		return broken, byPolicy
	case !s.Allowed && b.Together: // the hits of several requests may have been asked for as one
		return skipped, byOtherLimit
	case !s.Allowed && p.source.Limit.Block > 0:
		return skipped, byUnsupported
	case !s.Allowed:
		return refused, 0
	case s.Receipt != 0:
		return admitted, 0
	case !verdict.Allowed && !b.Together && !slices.ContainsFunc(verdict.Limits, func(o limiter.LimitStatus) bool {
		return o.Hash.Partition() != p.partition
	}):
		return skipped, byOtherLimit // one owner has looked at all limits before it took any
	}
	return unsure, byOtherLimit
}

// lookBack is how many of the last notes a new one tries to merge with.
const lookBack = 4

func (p *page) addLocked(n *note) {
	for i := len(p.notes) - 1; i >= max(len(p.notes)-lookBack, 0); i-- {
		if p.notes[i].absorb(n, p.grain) {
			return
		}
	}
	if len(p.notes) == pageNotes {
		p.notes, p.grain = thin(p.notes, pageNotes/2, p.grain)
	}
	if len(p.notes) > pageNotes/2 && p.grain == len(grains)-1 { // permits do not merge
		all := note{Kind: broken, Why: byOverflow, Send: n.Send, Recv: n.Recv, Checks: checksOf(p.notes)}
		for i := range p.notes {
			all.Send, all.Recv = min(all.Send, p.notes[i].Send), max(all.Recv, p.notes[i].Recv)
		}
		p.notes = append(p.notes[:0], all)
	}
	p.notes = append(p.notes, *n)
}

// take empties the page.
func (p *page) take() (rule, []note) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r, notes := p.rule, slices.Clone(p.notes)
	if p.state.Kind == state {
		notes = append(notes, p.state)
	}
	p.notes, p.grain, p.state, p.rule, p.source = p.notes[:0], 0, note{}, rule{}, nil
	return r, notes
}
