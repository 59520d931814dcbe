package bucket

import (
	"sync"
	"sync/atomic"
)

// rules numbers the rules that a store's slots use: four bytes in a slot instead of a
// hundred. A rule has a number while a slot uses it.
type rules struct {
	mu       sync.Mutex
	byValue  map[ruleKey]*numbered                      // guarded by mu
	accounts map[uint64]*account                        // guarded by mu: by domain
	free     []uint32                                   // guarded by mu: numbers no slot uses
	next     uint32                                     // guarded by mu: the first number never used
	list     atomic.Pointer[[]atomic.Pointer[numbered]] // by number; elements and slice are stored under mu

	bytes    atomic.Int64 // is the weight of all rules
	oldPeers atomic.Bool  // see Store.SetOldPeers
}

// numbered is a rule under its number. A Rule remembers the one it was last known by,
// which may belong to another store or be out of use: owner and refs tell.
type numbered struct {
	rule    *Rule
	owner   *rules
	account *account // of its domain
	number  uint32
	refs    atomic.Int64 // slots that use it; once 0 for ever 0
}

// retain counts one more slot, unless there is none left.
func (n *numbered) retain() bool {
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
	limit         Limit
	zone          string
	hash          Hash
	version       PolicyVersion
	failMode      FailMode
	partitionMode PartitionMode
	cold          ColdStart
	warmSince     int64
	supposed      supposition
	carry         Carry
	afresh        PolicyVersion
	signal        Signal
	factor        Factor
	domain        uint64
	yields        bool
	meter         Meter
	global        bool
}

func (r *Rule) key() ruleKey {
	k := ruleKey{limit: r.Limit, zone: r.Limit.ZoneName(), hash: r.Hash, version: r.Version, failMode: r.FailMode, cold: r.ColdStart, carry: r.Carry, afresh: r.AfreshSince}
	k.limit.Zone, k.warmSince, k.supposed, k.yields = nil, r.WarmSince, r.supposed, r.Yields
	k.signal, k.factor, k.partitionMode, k.domain = r.Signal, r.factor, r.PartitionMode, r.Domain
	k.meter, k.global = r.Meter, r.Global
	return k
}

func newRules() *rules {
	r := &rules{byValue: map[ruleKey]*numbered{}, accounts: map[uint64]*account{}, next: 1} // number 0 is none
	r.list.Store(new(make([]atomic.Pointer[numbered], 8)))
	return r
}

// get returns the rule of a number that some slot uses. The slot's partition is locked,
// so the number cannot be freed meanwhile.
func (r *rules) get(number uint32) *numbered { return (*r.list.Load())[number].Load() }

// acquire returns the number of a rule, for one more slot.
func (r *rules) acquire(rule *Rule) uint32 {
	if n := rule.known.Load(); n != nil && n.owner == r && n.retain() {
		return n.number
	}
	key := rule.key()
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.byValue[key]
	if n == nil || !n.retain() { // the last slot has left it: release waits for mu
		n = r.add(rule, key)
	}
	rule.known.Store(n)
	return n.number
}

// add gives a rule a number of its own, with one slot that uses it. mu is held.
func (r *rules) add(rule *Rule, key ruleKey) *numbered {
	n := &numbered{rule: rule, owner: r, account: r.accounts[rule.Domain]}
	if n.account == nil {
		n.account = &account{shared: rule.Domain == SharedDomain}
		r.accounts[rule.Domain] = n.account
	}
	n.account.rules++
	r.bill(n, rule.weight())
	if last := len(r.free) - 1; last >= 0 {
		n.number, r.free = r.free[last], r.free[:last]
	} else {
		n.number = r.next
		r.next++
	}
	list := *r.list.Load()
	if int(n.number) >= len(list) {
		grown := make([]atomic.Pointer[numbered], 2*len(list))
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

func (r *rules) bill(n *numbered, bytes int64) {
	n.account.ruleBytes.Add(bytes)
	r.bytes.Add(bytes)
}

// release says that one slot less uses a number.
func (r *rules) release(number uint32) {
	n := r.get(number)
	if n.refs.Add(-1) > 0 {
		return
	}
	key := n.rule.key()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byValue[key] == n {
		delete(r.byValue, key)
	}
	r.bill(n, -n.rule.weight())
	if n.account.rules--; n.account.rules == 0 {
		delete(r.accounts, n.rule.Domain)
	}
	(*r.list.Load())[number].Store(nil)
	r.free = append(r.free, number)
}

// account returns the account of a rule's domain, nil if no slot uses a rule of it.
func (r *rules) account(rule *Rule) *account {
	if n := rule.known.Load(); n != nil && n.owner == r && n.refs.Load() > 0 {
		return n.account
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.accounts[rule.Domain]
}

// same reports whether a rule is the one that a slot uses, by value.
func (n *numbered) same(rule *Rule) bool {
	if n.rule != rule && n.rule.key() != rule.key() {
		return false
	}
	rule.known.Store(n)
	return true
}

// find returns the rule of a key that slots use, nil for none.
func (r *rules) find(key ruleKey) *Rule {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.byValue[key]; n != nil {
		return n.rule
	}
	return nil
}

// count returns how many rules are in use.
func (r *rules) count() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int64(len(r.byValue))
}
