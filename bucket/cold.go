package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// A ColdStart says what an unknown key counts as used when a partition has lost keys.
type ColdStart uint8

// The cold starts; the zero value means ColdHalf. The numbers are those of the wire
// protocol, except that ColdFresh travels as ColdReplay and a flag.
const (
	ColdHalf   ColdStart = iota + 1 // half of the limit, rounded up
	ColdEmpty                       // all of it
	ColdReplay                      // half, until a cold copy tells; then what it tells
	ColdFresh                       // nothing, until a cold copy tells; then what it tells
)

// coldHits returns what an unknown key of a rule counts as charged when keys were lost.
func (r *Rule) coldHits() int64 {
	most := r.Limit.Most()
	switch {
	case r.ColdStart == ColdEmpty || r.PartitionMode == PartitionStrict:
		return most
	case r.ColdStart == ColdFresh:
		return 0
	}
	return most - most/2
}

// trustsCopy reports whether a key that a complete copy lacks had used nothing of the rule.
func (r *Rule) trustsCopy() bool { return r.ColdStart == ColdReplay || r.ColdStart == ColdFresh }

// remembers reports whether hits that were lost at a time, 0 for never, may count at now.
func (r *Rule) remembers(lost, now int64) bool {
	return lost != 0 && r.Limit.Count != 0 && now < r.Limit.Forgets(lost)
}

// misses reports whether the rule is cold at now because of a loss at a time.
func (r *Rule) misses(lost, now int64) bool { return !r.warmAfter(lost, now) && r.remembers(lost, now) }

// warmAfter reports whether the rule became warm after a loss. If that time lies far in the future, the clock that
// dated the loss is behind, and the order of the two is unknown.
func (r *Rule) warmAfter(lost, now int64) bool {
	return lost <= r.WarmSince && r.WarmSince-now < int64(time.Hour)
}

// lost returns when the partition last lost keys of a rule, 0 if it never did.
func (r *row) lost(rule *Rule) int64 {
	if r.cold != 0 && r.replayed && rule.trustsCopy() {
		return r.gap
	}
	return r.cold
}

// coldAt reports whether an unknown key of a rule may differ at now from one that was never
// charged.
func (r *row) coldAt(rule *Rule, now int64) bool {
	return r.cold != 0 && rule.misses(r.lost(rule), now)
}

// keepsNeutral reports whether a neutral bucket says more at now than a key without a slot: that nothing
// is supposed of it, or that its count is known.
func (p *partition) keepsNeutral(s *slot, rule *Rule, now int64) bool {
	if p.row.cold == 0 {
		return false
	}
	if p.rules.oldPeers.Load() {
		return rule.remembers(p.row.lost(rule), now)
	}
	return p.row.coldAt(rule, now) && (s.gen&startedCold == 0 || rule.coldHits() > 0)
}

// SetOldPeers says whether partitions may be handed to nodes of release 6bfe06e. These know neither
// [ColdFresh] nor WarmSince, and keep all neutral buckets of a cold partition. The store then does so
// too, or their digests would differ.
func (s *Store) SetOldPeers(some bool) { s.rules.oldPeers.Store(some) }

// start makes st the state that a key without a slot has at now: a fresh one, unless the
// partition lost keys a short time ago. ok is false if memory has no room for it.
func (s *Store) start(p *partition, st *limit.State, rule *Rule, now int64) (ok bool) {
	l := &rule.Limit
	if !p.row.coldAt(rule, now) || rule.coldHits() == 0 {
		return true
	}
	n := rule.coldHits()
	m := s.memory(p, l, n, true)
	var status Status
	return l.Step(&status, st, &m, p.row.cold, n, true)
}
