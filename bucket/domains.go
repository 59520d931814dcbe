package bucket

import (
	"sync/atomic"

	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/bucket/limit"
)

// DomainID returns the [Rule.Domain] of the rules of a domain. It is never 0.
func DomainID(name string) uint64 { return max(xxh3.HashString(name), 1) }

// SharedDomain is the [Rule.Domain] of all domains without a document. Clients can invent any number of those, so
// they share one account. No name has this id, barring a collision of hashes.
const SharedDomain uint64 = 2

// ruleWeight is the bytes of a rule with its entries in the store's tables.
const ruleWeight = 700

// weight returns the bytes that a rule counts in its domain's account. Only the rules that requests bring along count,
// which have no version: clients can make one for every key.
func (r *Rule) weight() int64 {
	if r.Version == 0 && r.Domain != 0 {
		return ruleWeight
	}
	return 0
}

// An account is the bytes that the buckets of one domain weigh. It exists while a slot uses one of its rules.
type account struct {
	bytes     [pools]atomic.Int64
	ruleBytes atomic.Int64
	shared    bool // it is that of SharedDomain
	rules     int  // that are numbered; guarded by the lock of the store's rules
}

// A pool is the part of an account that a partition's buckets count in.
type pool uint8

const (
	poolOwn     pool = iota // partitions that are not shadows
	poolCopies              // shadows
	poolReserve             // the reserve, which has a budget of its own
	pools
)

// slotWeight is the bytes of a slot with its part of the empty slots around it.
const slotWeight = 76

// A claim is what a domain wants more memory for. Each claim may go twice as far as the one before it, so a
// domain that gets no new keys any more has memory left for its known keys, and after those for copies.
type claim uint8

const (
	claimKey    claim = iota // a slot for a new key
	claimGrowth              // a longer log, or more permits, of a known key
	claimCopy                // a bucket that its owner has admitted
)

// A domain gets a slot for a new key while it weighs at most so many times the memory that is free. Free memory
// therefore never runs out, whatever the number of domains. See docs/adr/0041.
const (
	aloneRatio  = 8 // eight ninths of the memory
	sharedRatio = 3 // three quarters
)

// Sharing is what a store cannot see of those who need its memory. The zero Sharing is that of a single
// node with a single domain.
type Sharing struct {
	// Domains is how many domains have policies. With more than one, each leaves more memory to the others.
	Domains int
	// Owned is how many partitions the store's node owns, and Held how many the node with the most owns or
	// copies. The store admits no more keys than would fit there if every partition had as many.
	Owned, Held int
}

// maxSpread bounds Held / Owned: the few partitions of a node that joins or leaves say little about the others.
const maxSpread = 4

// SetSharing tells the store who needs its memory. Buckets that it has stay.
func (s *Store) SetSharing(with Sharing) { s.commons.sharing.Store(&with) }

// commons is what the partitions of a store share.
type commons struct {
	sharing atomic.Pointer[Sharing] // nil = the zero Sharing
	short   atomic.Bool             // memory was refused since the last call of Shortage
	regions atomic.Pointer[regions] // never nil
}

// refuse notes that memory was refused. It returns false.
func (c *commons) refuse() bool {
	if !c.short.Load() {
		c.short.Store(true)
	}
	return false
}

// A Shortage names the domain that holds most of the memory of a store that has refused some.
type Shortage struct {
	Domain uint64 // as in its rules
	Bytes  int64  // that its buckets weigh
}

// Shortage reports whether the store has refused memory since the last call, and which domain fills it.
func (s *Store) Shortage() (most Shortage, short bool) {
	if !s.commons.short.Swap(false) {
		return Shortage{}, false
	}
	for domain, bytes := range s.Weights() {
		if bytes > most.Bytes {
			most = Shortage{domain, bytes}
		}
	}
	return most, true
}

// Weights returns the bytes that the buckets and copies of each domain weigh, by its id.
func (s *Store) Weights() map[uint64]int64 {
	s.rules.mu.Lock()
	defer s.rules.mu.Unlock()
	weights := make(map[uint64]int64, len(s.rules.accounts))
	for domain, a := range s.rules.accounts {
		weights[domain] = a.bytes[poolOwn].Load() + a.bytes[poolCopies].Load() + a.ruleBytes.Load()
	}
	return weights
}

// standing returns what a domain weighs, the memory that is free, and how many times that it may weigh for
// a new key. Copies come later than the keys that their owners admit. So an owner counts those that are
// still to come as if they had, or a fast flood would fill every node with its own keys alone.
func (p *partition) standing(a *account) (weighs, free, ratio int64) {
	free = p.heap.Budget.Free()
	if p.pool == poolReserve {
		return a.bytes[poolReserve].Load(), free, sharedRatio
	}
	own := a.bytes[poolOwn].Load()
	weighs, ratio = own+a.bytes[poolCopies].Load(), aloneRatio
	if rules := a.ruleBytes.Load(); rules > 0 { // own keys and copies share them
		own += rules * (1024 * own / max(weighs, 1)) / 1024
		weighs += rules
	}
	free -= p.rules.bytes.Load()
	with := p.commons.sharing.Load()
	if with == nil {
		return weighs, free, ratio
	}
	if with.Domains > 1 || with.Domains == 1 && a.shared {
		ratio = sharedRatio
	}
	if p.pool == poolOwn && with.Owned > 0 {
		coming := max(own/int64(with.Owned)*int64(min(with.Held, maxSpread*with.Owned))-weighs, 0)
		weighs, free = weighs+coming, free-coming
	}
	return weighs, free, ratio
}

// affords reports whether a domain may have n bytes more. a is nil for a domain without buckets.
func (p *partition) affords(a *account, c claim, n int64) bool {
	if a == nil {
		return true
	}
	weighs, free, ratio := p.standing(a)
	return (weighs+n)/(ratio<<c) <= free-n
}

// ample reports whether a domain has used less than half of what it may have for new keys.
func (p *partition) ample(a *account) bool {
	weighs, free, ratio := p.standing(a)
	return weighs/ratio <= free/(ratio+2)
}

// admit makes sure that a new key of a rule has a slot. It reports false if the rule's domain has had its part of the
// memory, or memory has no room. Slots move: no place found before is good after it.
func (p *partition) admit(rule *Rule, now int64) bool {
	if !p.affords(p.rules.account(rule), claimKey, 0) {
		if p.sweep(now, fullLooks); !p.affords(p.rules.account(rule), claimKey, 0) {
			return p.commons.refuse()
		}
	}
	return p.room(now) || p.commons.refuse()
}

// admitsRule reports whether a known key may change from its rule to another one.
func (p *partition) admitsRule(from *numbered, to *Rule) bool {
	if to.weight() == 0 || from.refs.Load() == 1 || p.pool == poolReserve {
		return true
	}
	return p.affords(p.rules.account(to), claimGrowth, ruleWeight) || p.rules.find(to.key()) != nil || p.commons.refuse()
}

// admitsCopy reports whether an entry may take the i-th slot, or a new one if i is -1. Only a node that has lost
// members, or has less memory than others, gets so many copies. Rules without a domain are those of owners that
// bound none, and their copies take what there is.
func (p *partition) admitsCopy(i int, e *entry) bool {
	if p.pool != poolCopies || e.rule.Domain == 0 {
		return true
	}
	more := int64(e.end-e.first) * cellWeight
	if i >= 0 {
		if more -= p.weight(&p.slots[i]); more <= 0 {
			return true
		}
	}
	return p.affords(p.rules.account(e.rule), claimCopy, more) || p.commons.refuse()
}

// cellWeight is the bytes of one entry of a log or a list of permits.
const cellWeight = 16

// stunted reports whether a slot, whose limit is l, has no room for one more entry and may not get it.
func (p *partition) stunted(s *slot, l *Limit) bool {
	more := l.Growth(&s.state)
	if more == 0 || p.affords(p.rules.get(s.rule).account, claimGrowth, more) {
		return false
	}
	p.commons.refuse()
	return true
}

// stepHeld is Step for a slot whose limit l holds entries, within the memory that its domain may have.
func (p *partition) stepHeld(status *Status, s *slot, l *Limit, m *limit.Place, at, n int64, take bool) (ok bool) {
	was := l.ChunkBytes(&s.state)
	m.Stunted = take && p.stunted(s, l)
	if ok = l.Step(status, &s.state, m, at, n, take); !ok || m.Short {
		p.commons.refuse()
	}
	p.bill(s, l.ChunkBytes(&s.state)-was)
	return ok
}

// weight returns the bytes that a slot counts in its domain's account.
func (p *partition) weight(s *slot) int64 {
	return slotWeight + p.rules.get(s.rule).rule.Limit.ChunkBytes(&s.state)
}

// bill adds n bytes to the account of a slot's domain.
func (p *partition) bill(s *slot, n int64) {
	if n != 0 {
		p.rules.get(s.rule).account.bytes[p.pool].Add(n)
	}
}

// reweigh bills what a slot has gained or lost since it weighed was. Code that may change the entries of a
// slot, and keeps its rule and place, begins with
//
//	defer p.reweigh(s, p.weight(s))
func (p *partition) reweigh(s *slot, was int64) { p.bill(s, p.weight(s)-was) }

// billAll adds the weights of all slots to their accounts, times sign.
func (p *partition) billAll(sign int64) {
	var run *slot // the first of the slots with one rule whose weights are in sum
	var sum int64
	for i := range p.slots {
		s := &p.slots[i]
		if s.rule == 0 {
			continue
		}
		if run == nil || run.rule != s.rule {
			p.bill(run, sign*sum)
			run, sum = s, 0
		}
		sum += p.weight(s)
	}
	p.bill(run, sign*sum)
}

// repool moves the partition's buckets to the pool of its state.
func (p *partition) repool() {
	to := poolOwn
	if p.state == Shadow {
		to = poolCopies
	}
	if to != p.pool {
		p.billAll(-1)
		p.pool = to
		p.billAll(+1)
	}
}
