package rules

import "github.com/weir-io/weir/bucket/limit"

// Traits are the features by which a limit or a charge differs from a plain count. Code that decides without a key's
// owner lists the traits that it handles, so a new feature takes no such shortcut until its author allows that.
type Traits uint32

// The traits of limits.
const (
	Permits     Traits = 1 << iota // hits come back when they are released
	Paced                          // each request gets a turn
	Balance                        // hits never come back
	Blocks                         // a denial starts a block
	Drains                         // a denial takes what remains
	Global                         // the hits of other regions count
	Adaptive                       // the owner scales the limit
	Metered                        // the ledger books hits and denials
	Strict                         // nothing is admitted without the owner
	FailsClosed                    // nothing is admitted if no owner responds
	StartsEmpty                    // a key whose count is lost is denied

	// The traits of charges.
	Shadowed   // it denies nothing
	LeavesFree // a part of the limit must remain
	Borrows    // it lends to or borrows from another limit
	Waits      // it may book a turn
	Adjusts    // it does not ask for hits

	// classified marks the traits that a rule has cached.
	classified
)

// Within reports whether t has no other traits than some.
func (t Traits) Within(some Traits) bool { return t&^some == 0 }

// If returns t if a condition holds, and else no trait.
func (t Traits) If(condition bool) Traits {
	if condition {
		return t
	}
	return 0
}

// Traits returns the traits of r. It works them out once.
func (r *Rule) Traits() Traits {
	t := Traits(r.traits.Load())
	if t == 0 {
		t = r.classify() | classified
		r.traits.Store(uint32(t))
	}
	return t &^ classified
}

func (r *Rule) classify() Traits {
	l := &r.Limit
	return Permits.If(l.Algorithm == limit.Concurrency) |
		Paced.If(l.Algorithm == limit.LeakyBucket) |
		Balance.If(l.IsBalance()) |
		Blocks.If(l.Block > 0) |
		Drains.If(l.Drain) |
		Global.If(r.Global) |
		Adaptive.If(r.Signal != 0) |
		Metered.If(r.Meter.Days != 0) |
		Strict.If(r.PartitionMode == PartitionStrict) |
		FailsClosed.If(r.FailMode == FailClosed) |
		StartsEmpty.If(r.ColdStart == ColdEmpty)
}
