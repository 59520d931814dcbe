package rules

import (
	"math/bits"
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

// ColdHits returns what an unknown key of a rule counts as charged when keys were lost.
func ColdHits(r *Rule) int64 {
	most := r.Limit.Most()
	switch {
	case r.ColdStart == ColdEmpty || r.PartitionMode == PartitionStrict:
		return most
	case r.ColdStart == ColdFresh:
		return 0
	}
	return most - most/2
}

// TrustsCopy reports whether a key that a complete copy lacks had used nothing of the rule.
func TrustsCopy(r *Rule) bool { return r.ColdStart == ColdReplay || r.ColdStart == ColdFresh }

// Remembers reports whether hits that were lost at a time, 0 for never, may count at now.
func Remembers(r *Rule, lost, now int64) bool {
	return lost != 0 && (r.Limit.Count != 0 || r.Limit.IsBalance()) && now < r.Limit.Forgets(lost)
}

// Misses reports whether the rule is cold at now because of a loss at a time.
func Misses(r *Rule, lost, now int64) bool { return !r.warmAfter(lost, now) && Remembers(r, lost, now) }

// warmAfter reports whether the rule became warm after a loss. If that time lies far in the future, the clock that
// dated the loss is behind, and the order of the two is unknown.
func (r *Rule) warmAfter(lost, now int64) bool {
	return lost <= r.WarmSince && r.WarmSince-now < int64(time.Hour)
}

// Cold is what a partition knows of the keys that it has lost. The zero Cold has lost none.
type Cold struct {
	// Since is when keys may have been lost.
	Since int64
	// Replayed is set if a copy gave those keys back.
	Replayed bool
	// Gap is, if Replayed, when keys were lost that the copy lacked too. Otherwise it is the time of the copy that the
	// counts provisionally rest on. It is 0 if there is no such loss or copy.
	Gap int64
}

// AwaitsCopy reports whether keys were lost and no copy has given them back.
func (c *Cold) AwaitsCopy() bool { return c.Since != 0 && !c.Replayed }

// Lost returns when the partition last lost keys that no copy gave back, 0 if it never did.
func (c *Cold) Lost() int64 {
	if c.Replayed {
		return c.Gap
	}
	return c.Since
}

// LostFor returns when the partition last lost keys of a rule, 0 if it never did.
func (c *Cold) LostFor(rule *Rule) int64 {
	if c.Since != 0 && c.Replayed && TrustsCopy(rule) {
		return c.Gap
	}
	return c.Since
}

// Affects reports whether an unknown key of a rule may differ at now from one that was never charged.
func (c *Cold) Affects(rule *Rule, now int64) bool {
	return c.Since != 0 && Misses(rule, c.LostFor(rule), now)
}

// An Assumption is what a bucket that began cold counts besides its real hits. It is fixed when the
// bucket begins, and travels in the bucket's rule: a later edit of the rule does not change it.
type Assumption struct {
	Hits int64
	// At is the time of the loss, at which the hits count as taken. It is 0 if the rule has no assumption.
	At int64
	// Spent is the part of Hits that a checkpoint of a balance vouches for. It stays when the rule is declared warm, and
	// the bucket then keeps its mark, so that a copy that comes later still replaces it.
	Spent int64
}

// Assuming returns a rule that is r for a bucket with an assumption.
func Assuming(r *Rule, a Assumption) *Rule {
	with := r.With(r.Limit)
	with.factor, with.assumed = r.factor, a
	return with
}

// Initial returns the assumption of a bucket that begins cold, and whether its rule must carry it. spent is the
// checkpoint of a balance, and otherwise 0.
func (c *Cold) Initial(rule *Rule, spent, now int64) (a Assumption, carried bool) {
	a = Assumption{Hits: spent, At: c.Since, Spent: spent}
	if c.Affects(rule, now) {
		a.Hits = max(ColdHits(rule), spent)
	}
	return a, a.Hits > 0 || rule.assumed.At != 0
}

// Assumed returns the assumption of a bucket that began cold and has a rule. The rule lacks it if
// nothing was assumed, or if the bucket comes from a node of release v0.2.0.
func (c *Cold) Assumed(rule *Rule) Assumption {
	if rule.assumed.At != 0 {
		return rule.assumed
	}
	if hits := ColdHits(rule); hits > 0 {
		return Assumption{Hits: hits, At: c.Since}
	}
	return Assumption{At: c.LostFor(rule)}
}

// Accepts reports whether a rule was declared warm after the loss for which a bucket, which has the current rule, assumes
// its checkpoint.
func (c *Cold) Accepts(current, rule *Rule, at int64) bool {
	return current.assumed.Spent > 0 && rule.warmAfter(current.assumed.At, at)
}

// A Fate is what a charge does to the assumption of a bucket.
type Fate uint8

// The fates.
const (
	Kept      Fate = iota // the assumption still counts
	Lapsed                // it has no effect any more
	Withdrawn             // the rule is warm, so the assumed hits are to be given back
)

// Next returns the rule for a bucket that began cold, has the current rule, and is charged by another rule at a time.
func (c *Cold) Next(current, rule *Rule, at int64) (*Rule, Fate) {
	a := c.Assumed(current)
	warm := rule.warmAfter(a.At, at)
	forgotten := current.Limit.Count != 0 && at >= current.Limit.Forgets(a.At)
	switch {
	case warm && a.Spent > 0 && a.Hits > a.Spent:
		return Assuming(rule, Assumption{Hits: a.Spent, At: a.At, Spent: a.Spent}), Withdrawn
	case a.Spent > 0 && rule.Limit.IsBalance() && current.Version >= rule.AfreshSince: // the checkpoint is kept
	case warm && a.Hits > 0 && Remembers(current, a.At, at):
		return rule, Withdrawn
	case warm || forgotten || current.Version < rule.AfreshSince:
		return rule, Lapsed
	case current.assumed.At == 0 && a.Hits == 0 && ColdHits(rule) == 0:
		return rule, Kept
	}
	key := rule.key()
	key.assumed = current.assumed
	if rule.Version < current.Version || key == current.key() {
		return current, Kept
	}
	if rule.carryFrom(current) == limit.Proportional || rule.rescales(current) {
		of := max(current.Limit.Most(), a.Hits, 1)
		hi, lo := bits.Mul64(uint64(a.Hits), uint64(rule.Limit.Most()))
		scaled, _ := bits.Div64(hi, lo, uint64(of))
		a.Hits = int64(scaled)
	}
	return Assuming(rule, a), Kept
}
