package slots

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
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

// Refuse records that memory was refused. It returns false.
func (t *Table) Refuse() bool {
	if !t.commons.Short.Load() {
		t.commons.Short.Store(true)
	}
	return false
}

// Share returns the bytes that the slots of a domain weigh in the whole store, and the bytes that the store may use.
func (t *Table) Share(domain uint64) (bytes, of int64) {
	if a := t.rules.Account(&rules.Rule{Domain: domain}); a != nil {
		bytes = a.Held()
	}
	return bytes, t.heap.Budget.Used() + t.heap.Budget.Free()
}

// standing returns what a domain weighs, the memory that is free, and how many times that it may weigh for
// a new key. Copies come later than the keys that their owners admit. So an owner counts those that are
// still to come as if they had, or a fast flood would fill every node with its own keys alone.
func (t *Table) standing(a *rules.Account) (weighs, free, ratio int64) {
	free = t.heap.Budget.Free()
	if t.pool == rules.PoolReserve {
		return a.Bytes[rules.PoolReserve].Load(), free, sharedRatio
	}
	own := a.Bytes[rules.PoolOwn].Load()
	weighs, ratio = own+a.Bytes[rules.PoolCopies].Load(), aloneRatio
	if ruleBytes := a.RuleBytes.Load(); ruleBytes > 0 { // own keys and copies share them
		own += ruleBytes * (1024 * own / max(weighs, 1)) / 1024
		weighs += ruleBytes
	}
	free -= t.rules.Bytes()
	with := t.commons.Sharing.Load()
	if with == nil {
		return weighs, free, ratio
	}
	if with.Domains > 1 || with.Domains == 1 && a.Shared {
		ratio = sharedRatio
	}
	if t.pool == rules.PoolOwn && with.Owned > 0 {
		coming := max(own/int64(with.Owned)*int64(min(with.Held, maxSpread*with.Owned))-weighs, 0)
		weighs, free = weighs+coming, free-coming
	}
	return weighs, free, ratio
}

// affords reports whether a domain may have n bytes more. a is nil for a domain without buckets.
func (t *Table) affords(a *rules.Account, c claim, n int64) bool {
	if a == nil {
		return true
	}
	weighs, free, ratio := t.standing(a)
	return (weighs+n)/(ratio<<c) <= free-n
}

// ample reports whether a domain has used less than half of what it may have for new keys.
func (t *Table) ample(a *rules.Account) bool {
	weighs, free, ratio := t.standing(a)
	return weighs/ratio <= free/(ratio+2)
}

// Known tells the keys that a store knows although they have no bucket.
type Known interface {
	Knows(bucket rules.Hash, rule *rules.Rule, now int64) bool
	// UsedInSpan returns what a bucket has used under two rules since the beginning of the second one's span.
	UsedInSpan(bucket rules.Hash, was, rule *rules.Rule, now int64) int64
}

// SetKnown says which buckets without a slot are not those of new keys.
func (t *Table) SetKnown(k Known) { t.known = k }

// Admit makes sure that a bucket of a rule has a slot. It reports false if the bucket's key is new and the rule's domain
// has had its part of the memory, or if memory has no room.
func (t *Table) Admit(bucket rules.Hash, rule *rules.Rule, now int64) bool {
	if !t.affords(t.rules.Account(rule), claimKey, 0) {
		if t.known != nil && t.known.Knows(bucket, rule, now) {
			return t.AdmitKnown(rule, now)
		}
		t.sweep(now, fullLooks)
		if !t.affords(t.rules.Account(rule), claimKey, 0) {
			return t.Refuse()
		}
	}
	return t.Room(now) || t.Refuse()
}

// AdmitKnown is Admit for one more slot of a key that the store knows, which may have more of the memory.
func (t *Table) AdmitKnown(rule *rules.Rule, now int64) bool {
	return t.affords(t.rules.Account(rule), claimGrowth, 0) && t.Room(now) || t.Refuse()
}

// admitsRule reports whether a known key may change from its rule to another one.
func (t *Table) admitsRule(from *rules.Numbered, to *rules.Rule) bool {
	if rules.Weight(to) == 0 || from.Single() || t.pool == rules.PoolReserve {
		return true
	}
	return t.affords(t.rules.Account(to), claimGrowth, rules.InlineWeight) || t.rules.Find(to) != nil || t.Refuse()
}

// admitsCopy reports whether an entry may take the i-th slot, or a new one if i is -1. Only a node that has lost
// members, or has less memory than others, gets so many copies. Rules without a domain are those of owners that
// bound none, and their copies take what there is.
func (t *Table) admitsCopy(i int, e *Entry) bool {
	if t.pool != rules.PoolCopies || e.Rule.Domain == 0 {
		return true
	}
	more := int64(e.end-e.first) * cellWeight
	if i >= 0 {
		more -= Weight(&t.slots[i], t.ruleOf(&t.slots[i]))
		if more <= 0 {
			return true
		}
	}
	return t.affords(t.rules.Account(e.Rule), claimCopy, more)
}

// cellWeight is the bytes of one entry of a log or a list of permits.
const cellWeight = 16

// Stunted reports whether a slot, whose limit is l, has no room for one more entry and may not get it.
func (t *Table) Stunted(s *Slot, l *limit.Limit) bool {
	more := l.Growth(&s.State)
	if more == 0 {
		return false
	}
	a := t.rules.Get(s.rule).Account
	if l.Algorithm == limit.SlidingWindow {
		return !t.within(a, windowsGrow, more)
	}
	return !t.affords(a, claimGrowth, more)
}

// A sliding window can do without a chunk, so it leaves memory to new keys. These are quarters of the ratio up to which a
// domain gets those: its windows grow below the first, and give up their chunks above the second.
const (
	windowsGrow   = 2
	windowsShrink = 3
)

// within reports whether a domain with n more bytes stays within so many quarters of its ratio for new keys.
func (t *Table) within(a *rules.Account, quarters, n int64) bool {
	weighs, free, ratio := t.standing(a)
	return (weighs+n)/(ratio*quarters)*4 <= free-n
}

// Hold gives st the cells of an entry, and reports whether memory has room. A sliding window merges them if its domain is short
// of memory, except in a shadow, which must equal its owner's table.
func (t *Table) Hold(st *limit.State, rule *rules.Rule, cells []limit.Cell) bool {
	l := &rule.Limit
	if l.Algorithm != limit.SlidingWindow || t.state == Shadow {
		return l.Hold(st, cells, &t.heap)
	}
	a := t.rules.Account(rule)
	if (a != nil && !t.within(a, windowsGrow, int64(len(cells))*cellWeight)) || !l.Hold(st, cells, &t.heap) {
		*st = limit.InlineState(cells)
	}
	return true
}

// shrinkWindows takes the chunks of sliding windows whose domain is short of memory for new keys. No state outside a
// slot may refer to one.
func (t *Table) shrinkWindows(now int64) {
	var checked *rules.Account
	var short bool
	for i := range t.slots {
		s := &t.slots[i]
		if s.rule == 0 {
			continue
		}
		rule := t.rules.Get(s.rule)
		l := &rule.Rule.Limit
		if l.Algorithm != limit.SlidingWindow || l.ChunkBytes(&s.State) == 0 {
			continue
		}
		if rule.Account != checked { // free memory rises only when the table is packed
			checked, short = rule.Account, !t.within(rule.Account, windowsShrink, 0)
		}
		if short {
			t.change(i, func(s *Slot, _ *rules.Rule) bool {
				l.Shrink(&s.State, &t.heap.Arena, max(now, s.Last))
				return true
			})
		}
	}
}

// Weight returns the bytes that a slot with a rule counts in its domain's account.
func Weight(s *Slot, rule *rules.Rule) int64 { return slotWeight + rule.Limit.ChunkBytes(&s.State) }

// bill adds n bytes to the account of a rule's domain.
func (t *Table) bill(rule *rules.Numbered, n int64) {
	if n != 0 {
		rule.Account.Bytes[t.pool].Add(n)
	}
}

// billAll adds the weights of all slots to their accounts, times sign.
func (t *Table) billAll(sign int64) {
	var run *rules.Numbered // the rule of the slots whose weights are in sum
	var sum int64
	for i := range t.slots {
		s := &t.slots[i]
		if s.rule == 0 {
			continue
		}
		if rule := t.rules.Get(s.rule); rule != run {
			t.bill(run, sign*sum)
			run, sum = rule, 0
		}
		sum += Weight(s, run.Rule)
	}
	t.bill(run, sign*sum)
}
