package bucket

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// InForce is what [Store.Cold] needs to know of the policies.
type InForce struct {
	Rules   iter.Seq[*Rule] // of all policies that charge
	WarmAll int64           // when all domains were last declared warm
	WarmAny int64           // when one of them was
}

// SetInForce tells the store how to find the policies in force. Without them it knows only the rules
// of its buckets, as they were last charged.
func (s *Store) SetInForce(get func() InForce) { s.inForce.Store(&get) }

// leastCold is for how long a partition counts as cold at least: a store knows an inline limit only
// if that has keys.
const leastCold = int64(time.Minute)

// A rowLoss is when a partition lost keys, by the partition's time and by the caller's.
type rowLoss struct {
	partition int
	at, when  int64
}

// Cold returns how many partitions of which the store is the owner have lost keys so recently that a limit
// still supposes the counts of unknown keys.
func (s *Store) Cold(now int64) int {
	now = limit.Clamp(now)
	var force InForce
	if get := s.inForce.Load(); get != nil {
		force = (*get)()
	}
	var cold [Partitions]bool
	var all, unreplayed []rowLoss // for rules that distrust copies, and for the others
	for i := range s.partitions {
		p := s.locked(i)
		h, ahead, own := *p.Cold(), p.Time(now)-now, p.State() != Shadow
		p.Unlock()
		if !own || h.Since == 0 {
			continue
		}
		all = append(all, rowLoss{i, h.Since, h.Since - ahead})
		if lost := h.Lost(); lost != 0 {
			unreplayed = append(unreplayed, rowLoss{i, lost, lost - ahead})
			cold[i] = !h.Replayed && lost > force.WarmAny && now+ahead-lost < leastCold
		}
	}
	if len(all) == 0 {
		return 0
	}
	newestFirst := func(a, b rowLoss) int { return cmp.Compare(b.when, a.when) }
	slices.SortFunc(all, newestFirst)
	slices.SortFunc(unreplayed, newestFirst)
	for rule, warm := range s.coldRules(force) {
		left := &all
		if rules.TrustsCopy(rule) {
			left = &unreplayed
		}
		for len(*left) > 0 && (*left)[0].at > warm && rules.Remembers(rule, (*left)[0].when, now) {
			cold[(*left)[0].partition], *left = true, (*left)[1:]
		}
	}
	return len(slices.DeleteFunc(cold[:], func(is bool) bool { return !is }))
}

// coldRules yields the rules by which partitions may be cold, and since when each is warm.
func (s *Store) coldRules(force InForce) iter.Seq2[*Rule, int64] {
	var used []*Rule
	warm := map[Hash]int64{} // a bucket learns that its limit is warm only when it is charged
	for rule := range s.commons.Rules.All() {
		// Inline limits have version 0.
		if !record.Is(rule) && (force.Rules == nil || rule.Version == 0) {
			used, warm[rule.Hash] = append(used, rule), max(warm[rule.Hash], rule.WarmSince, force.WarmAll)
		}
	}
	return func(yield func(*Rule, int64) bool) {
		for _, rule := range used {
			if !yield(rule, warm[rule.Hash]) {
				return
			}
		}
		if force.Rules != nil {
			force.Rules(func(rule *Rule) bool { return yield(rule, rule.WarmSince) })
		}
	}
}
