package rules

import "sync/atomic"

// SharedDomain is the [Rule.Domain] of all domains without a document. Clients can invent any number of those, so
// they share one account. No name has this id, barring a collision of hashes.
const SharedDomain uint64 = 2

// InlineWeight is the bytes of a rule with its entries in the registry's tables.
const InlineWeight = 700

// Weight returns the bytes that a rule counts in its domain's account. Only the rules that requests bring along count,
// which have no version: clients can make one for every key.
func Weight(r *Rule) int64 {
	if r.Version == 0 && r.Domain != 0 {
		return InlineWeight
	}
	return 0
}

// An Account is the bytes that the buckets of one domain weigh. It exists while a slot uses one of its rules.
type Account struct {
	// Bytes is the weight of the domain's slots in each pool.
	Bytes [Pools]atomic.Int64
	// RuleBytes is the weight of the domain's rules.
	RuleBytes atomic.Int64
	// Shared is set in the account of SharedDomain.
	Shared bool
	// rules is the number of the domain's rules. The registry's lock guards it.
	rules int
}

// A Pool is the part of an account that a partition's buckets count in.
type Pool uint8

// The pools, and their number.
const (
	PoolOwn     Pool = iota // partitions that are not shadows
	PoolCopies              // shadows
	PoolReserve             // the reserve, which has a budget of its own
	Pools
)

// Held returns the weight of the domain's slots outside the reserve.
func (a *Account) Held() int64 { return a.Bytes[PoolOwn].Load() + a.Bytes[PoolCopies].Load() }

// Bytes returns the weight of all rules.
func (r *Registry) Bytes() int64 { return r.bytes.Load() }

// Weights returns the bytes that the buckets, copies and rules of each domain weigh, by its id.
func (r *Registry) Weights() map[uint64]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	weights := make(map[uint64]int64, len(r.accounts))
	for domain, a := range r.accounts {
		weights[domain] = a.Held() + a.RuleBytes.Load()
	}
	return weights
}
