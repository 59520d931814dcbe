package bucket

import "sync/atomic"

// A FailMode says what decides when neither the owner nor anyone acting for it
// can. The numbers are those of the wire protocol.
type FailMode uint8

// The fail modes.
const (
	FailLocal  FailMode = iota + 1 // the asked node's share of the limit
	FailOpen                       // allow and count nothing
	FailClosed                     // deny
)

// A PolicyVersion counts the changes of a cluster's policies: it rises by one with each
// change, in any domain. 0 is before the first.
type PolicyVersion uint64

// A PartitionMode says how much a node may admit on rights, while no owner with a lease decides. The
// zero value means PartitionBalanced. The numbers are those of the wire protocol.
type PartitionMode uint8

// The partition modes.
const (
	PartitionStrict   PartitionMode = iota + 1 // nothing
	PartitionBalanced                          // the rights that it holds
	PartitionOpen                              // the whole limit
)

// A Rule is a Limit as charges name it. Its exported fields never change once a charge
// has named it, and it is used by pointer only.
type Rule struct {
	Limit    Limit
	Hash     Hash          // the limit's own hash: a bucket is its key's hash xor this
	Version  PolicyVersion // policy version that gave the numbers; the newer one wins at a bucket
	FailMode FailMode
	// Global is set if the hits of other regions count too: see [Store.SetRegions].
	Global bool
	// PartitionMode says how much may be admitted without the owner.
	PartitionMode PartitionMode
	// ColdStart says how an unknown key starts if keys were lost.
	ColdStart ColdStart
	// Carry says what became of what keys had used when Version gave the limit its numbers.
	Carry Carry
	// AfreshSince is the newest version up to Version at which all keys began [Afresh]; 0 = there
	// was none. A bucket that was last charged before it begins afresh.
	AfreshSince PolicyVersion
	// Signal names the factor by which a store scales Limit: see [Store.SetFactors].
	Signal Signal
	// Domain tells the domains of rules apart, whose buckets share a store's memory; 0 = it is not known.
	Domain uint64
	// WarmSince is when the limit was created, began [Afresh] or was declared warm, in nanoseconds since
	// the Unix epoch; 0 = it is not known. ColdStart applies only to later losses.
	WarmSince int64
	// Yields is set if the numbers may be outdated or forged. They count only for a bucket that has no rule yet.
	Yields bool
	// Meter says what the ledger keeps of the charges that have a Day.
	Meter Meter

	supposed supposition // of a bucket that began cold; none in the rule of a charge

	factor Factor               // by which Limit is scaled already; 0 = it is as written
	scaled atomic.Pointer[Rule] // the rule under the last factor

	known atomic.Pointer[numbered] // the number a store last knew the rule by
}

// A Charge asks one bucket for hits.
type Charge struct {
	Hash   Hash  // H of the key; its partition is the bucket's partition
	Rule   *Rule // never nil
	Hits   int64 // >= 0; 0 asks whether there is no debt
	Shadow bool  // denies nothing, taken only if the enforcing charges are
	Intent Intent
	Leave  uint8  // the percent of the limit that must remain after hits that are asked for
	Day    int32  // on which the ledger books it, as DayOf counts; 0 = it is not metered
	Extra  *Extra // nil for most
}

// Bucket returns the name of the bucket that c charges.
func (c *Charge) Bucket() Hash { return c.Hash.Xor(c.Rule.Hash) }

// With returns a rule that is r with other numbers.
func (r *Rule) With(l Limit) *Rule {
	return &Rule{
		Limit: l, Hash: r.Hash, Version: r.Version, FailMode: r.FailMode, PartitionMode: r.PartitionMode,
		ColdStart: r.ColdStart, Carry: r.Carry, AfreshSince: r.AfreshSince, Signal: r.Signal, Domain: r.Domain,
		WarmSince: r.WarmSince, Yields: r.Yields, Meter: r.Meter, Global: r.Global,
	}
}

// Replaces reports whether a state that old kept must be converted before r decides by it, and how.
// It reports false if old has the same numbers or newer ones, or if r yields: old goes on deciding then.
func (r *Rule) Replaces(old *Rule) (how Carry, replaces bool) {
	return r.carryFrom(old.Version), r != old && !r.Yields && r.Version >= old.Version && r.key() != old.key()
}

// carryFrom returns what becomes of a bucket that was last charged under a version.
func (r *Rule) carryFrom(version PolicyVersion) Carry {
	switch {
	case version < r.AfreshSince:
		return Afresh
	case version == r.Version:
		return Additive
	}
	return r.Carry
}
