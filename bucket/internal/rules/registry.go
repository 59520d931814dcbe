package rules

import (
	"iter"
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/bucket/limit"
)

// A Registry numbers the rules that a store's slots use: four bytes in a slot instead of a
// hundred. A rule has a number while a slot uses it.
type Registry struct {
	mu       sync.Mutex
	byValue  map[ruleKey]*Numbered                      // guarded by mu
	accounts map[uint64]*Account                        // guarded by mu: by domain
	free     []uint32                                   // guarded by mu: numbers no slot uses
	next     uint32                                     // guarded by mu: the first number never used
	list     atomic.Pointer[[]atomic.Pointer[Numbered]] // by number; elements and slice are stored under mu

	// bytes is the weight of all rules.
	bytes atomic.Int64
}

// A Numbered is a rule under its number. A Rule remembers the one it was last known by,
// which may belong to another store or be out of use: owner and refs tell.
type Numbered struct {
	Rule    *Rule
	owner   *Registry
	Account *Account // of its domain
	number  uint32
	refs    atomic.Int64 // slots that use it; once 0 for ever 0
}

// retain counts one more slot, unless there is none left.
func (n *Numbered) retain() bool {
	for {
		refs := n.refs.Load()
		if refs == 0 {
			return false
		}
		if n.refs.CompareAndSwap(refs, refs+1) {
			return true
		}
	}
}

// A ruleKey is a rule by value, its zone by name.
type ruleKey struct {
	limit         limit.Limit
	zone          string
	hash          Hash
	version       PolicyVersion
	failMode      FailMode
	partitionMode PartitionMode
	cold          ColdStart
	warmSince     int64
	assumed       Assumption
	carry         limit.Carry
	afresh        PolicyVersion
	signal        Signal
	factor        limit.Factor
	domain        uint64
	yields        bool
	meter         Meter
	series        uint32
	global        bool
	terms         Terms
}

func (r *Rule) key() ruleKey {
	k := ruleKey{limit: r.Limit, zone: r.Limit.ZoneName(), hash: r.Hash, version: r.Version, failMode: r.FailMode}
	k.cold, k.carry, k.afresh = r.ColdStart, r.Carry, r.AfreshSince
	k.limit.Zone, k.warmSince, k.assumed, k.yields = nil, r.WarmSince, r.assumed, r.Yields
	k.signal, k.factor, k.partitionMode, k.domain = r.Signal, r.factor, r.PartitionMode, r.Domain
	k.meter, k.series, k.global, k.terms = r.Meter, r.Series, r.Global, r.Terms
	return k
}

// NewRegistry returns a registry without rules.
func NewRegistry() *Registry {
	r := &Registry{byValue: map[ruleKey]*Numbered{}, accounts: map[uint64]*Account{}, next: 1} // number 0 is none
	r.list.Store(new(make([]atomic.Pointer[Numbered], 8)))
	return r
}

// Get returns the rule of a number that some slot uses. The slot's partition is locked,
// so the number cannot be freed meanwhile.
func (r *Registry) Get(number uint32) *Numbered { return (*r.list.Load())[number].Load() }

// Acquire returns the number of a rule, for one more slot.
func (r *Registry) Acquire(rule *Rule) uint32 {
	if n := rule.known.Load(); n != nil && n.owner == r && n.retain() {
		return n.number
	}
	key := rule.key()
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.byValue[key]
	if n == nil || !n.retain() { // the last slot has left it: Release waits for mu
		n = r.add(rule, key)
	}
	rule.known.Store(n)
	return n.number
}

// add gives a rule a number of its own, with one slot that uses it. mu is held.
func (r *Registry) add(rule *Rule, key ruleKey) *Numbered {
	n := &Numbered{Rule: rule, owner: r, Account: r.accounts[rule.Domain]}
	if n.Account == nil {
		n.Account = &Account{Shared: rule.Domain == SharedDomain}
		r.accounts[rule.Domain] = n.Account
	}
	n.Account.rules++
	r.bill(n, Weight(rule))
	if last := len(r.free) - 1; last >= 0 {
		n.number, r.free = r.free[last], r.free[:last]
	} else {
		n.number = r.next
		r.next++
	}
	list := *r.list.Load()
	if int(n.number) >= len(list) {
		grown := make([]atomic.Pointer[Numbered], 2*len(list))
		for i := range list {
			grown[i].Store(list[i].Load())
		}
		r.list.Store(&grown)
		list = grown
	}
	n.refs.Store(1)
	list[n.number].Store(n)
	r.byValue[key] = n
	return n
}

func (r *Registry) bill(n *Numbered, bytes int64) {
	n.Account.RuleBytes.Add(bytes)
	r.bytes.Add(bytes)
}

// Release says that one slot less uses a number.
func (r *Registry) Release(number uint32) {
	n := r.Get(number)
	if n.refs.Add(-1) > 0 {
		return
	}
	key := n.Rule.key()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byValue[key] == n {
		delete(r.byValue, key)
	}
	r.bill(n, -Weight(n.Rule))
	if n.Account.rules--; n.Account.rules == 0 {
		delete(r.accounts, n.Rule.Domain)
	}
	(*r.list.Load())[number].Store(nil)
	r.free = append(r.free, number)
}

// Account returns the account of a rule's domain, nil if no slot uses a rule of it.
func (r *Registry) Account(rule *Rule) *Account {
	if n := rule.known.Load(); n != nil && n.owner == r && n.refs.Load() > 0 {
		return n.Account
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.accounts[rule.Domain]
}

// Same reports whether a rule is the one that a slot uses, by value.
func (n *Numbered) Same(rule *Rule) bool {
	if n.Rule != rule && n.Rule.key() != rule.key() {
		return false
	}
	rule.known.Store(n)
	return true
}

// Known reports whether n is the number that a rule was last known by. It is the quick form of Same.
func (n *Numbered) Known(rule *Rule) bool { return rule.known.Load() == n }

// Single reports whether only one slot uses the rule.
func (n *Numbered) Single() bool { return n.refs.Load() == 1 }

// Find returns the rule that slots use for one equal to rule, or nil if none does.
func (r *Registry) Find(rule *Rule) *Rule {
	key := rule.key()
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.byValue[key]; n != nil {
		return n.Rule
	}
	return nil
}

// Intern returns what Find returns, or else rule itself.
func (r *Registry) Intern(rule *Rule) *Rule {
	if known := r.Find(rule); known != nil {
		return known
	}
	return rule
}

// Count returns how many rules are in use.
func (r *Registry) Count() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int64(len(r.byValue))
}

// All yields the rules that are in use.
func (r *Registry) All() iter.Seq[*Rule] {
	return func(yield func(*Rule) bool) {
		list := *r.list.Load()
		for i := range list {
			if n := list[i].Load(); n != nil && !yield(n.Rule) {
				return
			}
		}
	}
}
