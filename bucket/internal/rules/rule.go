package rules

import (
	"math/bits"
	"sync/atomic"

	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/extra"
)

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
	Limit    limit.Limit
	Hash     Hash          // the limit's own hash: a bucket is its key's hash xor this
	Version  PolicyVersion // policy version that gave the numbers; the newer one wins at a bucket
	FailMode FailMode
	// Global is set if the hits of other regions count too: see SetRegions of the store.
	Global bool
	// PartitionMode says how much may be admitted without the owner.
	PartitionMode PartitionMode
	// ColdStart says how an unknown key starts if keys were lost.
	ColdStart ColdStart
	// Carry says what became of what keys had used when Version gave the limit its numbers.
	Carry limit.Carry
	// AfreshSince is the newest version up to Version at which all keys began [limit.Afresh]; 0 = there
	// was none. A bucket that was last charged before it begins afresh.
	AfreshSince PolicyVersion
	// Signal names the factor by which a store scales Limit: see [Scaled].
	Signal Signal
	// Domain tells the domains of rules apart, whose buckets share a store's memory; 0 = it is not known.
	Domain uint64
	// WarmSince is when the limit was created, began [limit.Afresh] or was declared warm, in nanoseconds since
	// the Unix epoch; 0 = it is not known. ColdStart applies only to later losses.
	WarmSince int64
	// Yields is set if the numbers may be outdated or forged. They count only for a bucket that has no rule yet.
	Yields bool
	// Meter says what the ledger keeps of the charges that have a Day.
	Meter Meter
	// Series changes with the name and the unit under which the ledger books the limit. It is 0 if it is not known.
	Series uint32
	// Terms says what the client's record has to do with Limit.
	Terms Terms

	assumed Assumption // of a bucket that began cold; none in the rule of a charge

	factor limit.Factor         // by which Limit is scaled already; 0 = it is as written
	scaled atomic.Pointer[Rule] // the rule under the last factor

	traits atomic.Uint32 // 0 until Traits is called

	known atomic.Pointer[Numbered] // the number a store last knew the rule by
}

// Terms say what a client's record has to do with the numbers of a rule. By them an owner tells an edit of a policy, to
// which the rule's Carry applies, from a change of the record, which leaves what was used alone.
type Terms struct {
	// Granted is the part of the limit's Count that comes from grants. Withdrawals can make it negative.
	Granted int64
	// Extra is zero unless the client has grants or overrides with an end of their own.
	Extra extra.Allowance
	// Plan tells apart the policies that share an id. It is 0 in any other policy.
	Plan uint32
	// Own is set if the record replaces numbers of the policy.
	Own bool
	// Known is set if the key is that of a client with a record. It then gets memory before unknown keys do.
	Known bool
}

// A Meter says what the ledger keeps of a limit. The ledger books the charges that have a day.
type Meter struct {
	// Days and Months are how many past periods are kept, at least.
	Days, Months uint16
	// Notices are the shares of a fixed window, in percent, at which a notice is due. 0 is none.
	Notices [4]uint8
}

// The most periods that a Meter keeps.
const (
	MaxMeterDays   = 400
	MaxMeterMonths = 120
)

// With returns a rule that is r with other numbers.
func (r *Rule) With(l limit.Limit) *Rule {
	return &Rule{
		Limit: l, Hash: r.Hash, Version: r.Version, FailMode: r.FailMode, PartitionMode: r.PartitionMode,
		ColdStart: r.ColdStart, Carry: r.Carry, AfreshSince: r.AfreshSince, Signal: r.Signal, Domain: r.Domain,
		WarmSince: r.WarmSince, Yields: r.Yields, Meter: r.Meter, Series: r.Series, Global: r.Global,
		Terms: r.Terms,
	}
}

// Replaces reports whether a state that old kept must be converted before r decides by it, and how.
// It reports false if old has the same numbers or newer ones, or if r yields: old goes on deciding then.
func (r *Rule) Replaces(old *Rule) (how limit.Carry, replaces bool) {
	return r.carryFrom(old), r != old && !r.Yields && r.Version >= old.Version && r.key() != old.key()
}

// carryFrom returns what becomes of a bucket that was last charged under another rule.
func (r *Rule) carryFrom(old *Rule) limit.Carry {
	switch {
	case r.Terms.Plan != old.Terms.Plan && r.Terms.Plan != 0 && old.Terms.Plan != 0: // the client has changed its plan
		return limit.Additive
	case old.Version < r.AfreshSince:
		return limit.Afresh
	case old.Version == r.Version, r.Terms.Own, old.Terms.Own, r.Limit.IsBalance():
		return limit.Additive
	}
	return r.Carry
}

// ConvertsAt returns the time as of which a bucket changes its rule, if it was last charged at last. A rule does not say when
// it was edited. One that refills sooner therefore runs from that charge, or an idle key would go on at the old rate.
func ConvertsAt(from, to *Rule, last, now int64) int64 {
	if to.Limit.RefillsSooner(&from.Limit, now) && from.Terms.Extra == to.Terms.Extra {
		return last
	}
	return now
}

// Convert makes a state that from has kept one that to decides by, and reports whether memory has room for that. If an extra
// allowance has ended between the two, the use that it has covered leaves the count.
func Convert(from, to *Rule, st *limit.State, m *limit.Place, at int64, permit func(n int64) limit.Receipt) bool {
	if to.rescales(from) {
		return true
	}
	if from.Limit.Algorithm == limit.FixedWindow && from.Limit.Count != 0 && to.factor == 0 {
		abovePlan := st.Window().Hits - (to.Limit.Count - to.Terms.Granted)
		st.Window().Hits -= min(from.Terms.Extra.EndedBy(to.Terms.Extra, at, st.Window().End), max(min(abovePlan, st.Window().Hits), 0))
	}
	how, old := to.carryFrom(from), &from.Limit
	regranted := to.Terms.Granted != from.Terms.Granted && to.Limit.Algorithm == limit.FixedWindow && to.factor == 0
	if regranted && how != limit.Additive {
		// The edit applies to the limit with the grants that the bucket knew. Later grants come on top.
		edited := to.Limit
		edited.Count = min(max(edited.Count-to.Terms.Granted+from.Terms.Granted, 0), limit.MaxCount)
		edited.Convert(old, how, st, m, at, permit) // a fixed window needs no memory
		how, old = limit.Additive, &edited
	}
	return to.Limit.Convert(old, how, st, m, at, permit)
}

// Reserve returns the name of a rule's first bucket in the reserve. Limits of other policies may
// have the same own hash, which comes from the limit's name alone: the numbers tell them
// apart. The upper half stays, for Release, which knows no numbers.
func (r *Rule) Reserve() Hash {
	const odd = 0x9e3779b97f4a7c15
	l := &r.Limit
	lo := r.Hash.Lo
	for _, v := range [...]int64{int64(l.Algorithm), int64(l.Calendar), l.Count, int64(l.Period), l.Burst, int64(l.MaxWait), int64(l.TTL)} {
		hi, mixed := bits.Mul64(lo^uint64(v), odd)
		lo = hi ^ mixed + odd
	}
	for _, b := range []byte(l.ZoneName()) {
		lo = bits.RotateLeft64(lo^uint64(b), 8) * odd
	}
	return Hash{r.Hash.Hi, lo}
}

// ShrunkHits returns how many of some hits a bucket still counts, if they were taken under one rule with a maximum of most,
// and a proportional edit has lowered it since. A raised limit leaves the number as it is: a rule tells only of its last
// edit, so the hits may not have grown with all of the rise.
func ShrunkHits(taken, held *Rule, most, hits int64) int64 {
	now := held.Limit.Most()
	if held.Version <= taken.Version || held.carryFrom(taken) != limit.Proportional || now <= 0 || now >= most || hits <= 0 {
		return hits
	}
	hi, lo := bits.Mul64(uint64(hits), uint64(now))
	shrunk, _ := bits.Div64(hi, lo, uint64(most))
	return int64(shrunk)
}

// KeepsHits reports whether a bucket keeps the number of its hits when it changes from one rule to another.
func KeepsHits(from, to *Rule) bool {
	scaled := to.Limit.Count != from.Limit.Count && (to.carryFrom(from) == limit.Proportional || to.rescales(from))
	return from.Version >= to.AfreshSince && !scaled
}
