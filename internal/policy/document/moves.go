package document

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/weir-io/weir/bucket"
)

// A Move is an edit that keeps a limit, but gives it another name, or its policy another id or key. Clients' own numbers
// and grants stay with the old name.
type Move struct {
	Policy *Policy // before the edit
	Limit  *Limit
	// Crosses is set if the limit gets the counts of another one, or leaves its own to another one.
	Crosses bool
	// KeepsCounts is set if the limit keeps its buckets.
	KeepsCounts bool
	// KeepsID is set if only the name of the policy changes. Clients' own numbers name a policy by that or by its id.
	KeepsID bool
	// NeedsNewBuckets is set if the limit cannot keep its buckets under any name, as with another key.
	NeedsNewBuckets bool
	// KeepsName is set if only the key or global changes, so that clients keep their own numbers.
	KeepsName bool
	// Named is set if the user has written or removed the name or the id that differs.
	Named bool
	// Effect says what happens to the limit, and Remedy what avoids that.
	Effect, Remedy string
}

// IsQuota reports whether the limit is metered, or counts a day or more.
func (m *Move) IsQuota() bool {
	l := &m.Limit.Numbers
	return m.Policy.Meter != nil || l.Period >= 24*time.Hour || l.Calendar >= bucket.Day
}

// Moves returns the limits that have moved between two documents of a domain, whose buckets have their names. It leaves out
// prepaid balances.
func Moves(old, doc *Document) (moves []Move) {
	before, after := byID(old), byID(doc)
	successors, added := successorsOf(old, doc, before, after), addedLimits(doc, before)
	for i := range old.Policies {
		o := &old.Policies[i]
		if o.Mode == Off {
			continue
		}
		if p := successors[o]; p != nil && o.needsCounts() {
			moves = append(moves, movesToAnotherID(o, p)...)
		} else if p := cmp.Or(after[o.ID][o.Name], onlyOne(after[o.ID], before[o.ID])); p != nil {
			places := pairLimits(o, p)
			moves = append(moves, movesWithin(o, p, places)...)
			if o.needsCounts() {
				moves = append(append(moves, movesToAnotherKey(o, p, places)...), movesToAddedPolicies(o, p, places, added)...)
			}
		}
	}
	return slices.DeleteFunc(moves, func(m Move) bool { return m.Limit.Numbers.IsBalance() })
}

// needsCounts reports whether a verdict or a bill depends on the counts of a policy.
func (p *Policy) needsCounts() bool { return p.Mode == Enforce || p.Meter != nil }

// A likeness is what a limit counts: the key of its policy, its unit and its period.
type likeness struct {
	key, unit string
	period    time.Duration
}

// addedLimits returns a policy with a new id for each likeness that such policies have.
func addedLimits(doc *Document, before map[string]map[string]*Policy) map[likeness]*Policy {
	added := map[likeness]*Policy{}
	for i := range doc.Policies {
		p := &doc.Policies[i]
		for j := 0; j < len(p.Limits) && before[p.ID] == nil; j++ {
			added[likenessBy(keyText(p.Key), &p.Limits[j])] = p
		}
	}
	return added
}

func likenessBy(key string, l *Limit) likeness {
	return likeness{key, l.Cost.Attribute, periodOf(&l.Numbers)}
}

// successorsOf returns for each policy whose id is gone the policy with a new id and the same key that resembles it most.
func successorsOf(old, doc *Document, before, after map[string]map[string]*Policy) map[*Policy]*Policy {
	successors, taken := map[*Policy]*Policy{}, map[*Policy]bool{}
	for _, marksOf := range resemblances {
		added := map[[2]string][]*Policy{} // by key and mark
		for i := range doc.Policies {
			if p := &doc.Policies[i]; before[p.ID] == nil {
				for _, mark := range marksOf(p) {
					like := [2]string{keyText(p.Key), mark}
					added[like] = append(added[like], p)
				}
			}
		}
		for i := 0; i < len(old.Policies) && len(added) > 0; i++ {
			o := &old.Policies[i]
			if after[o.ID] != nil {
				continue
			}
			for _, mark := range marksOf(o) {
				like := [2]string{keyText(o.Key), mark}
				for ; successors[o] == nil && len(added[like]) > 0; added[like] = added[like][1:] {
					if p := added[like][0]; !taken[p] {
						successors[o], taken[p] = p, true
					}
				}
			}
		}
	}
	return successors
}

// resemblances return what two policies may have in common, the surest sign first: the name, a limit, or a limit's period.
var resemblances = []func(*Policy) []string{
	func(p *Policy) []string { return []string{p.Name} },
	func(p *Policy) []string { return markLimits(p, (*Limit).describe) },
	func(p *Policy) []string {
		return markLimits(p, func(l *Limit) string { return periodOf(&l.Numbers).String() })
	},
}

func markLimits(p *Policy, mark func(*Limit) string) (marks []string) {
	for i := range p.Limits {
		marks = append(marks, mark(&p.Limits[i])+" "+p.Limits[i].Cost.Attribute)
	}
	return marks
}

// byID returns the policies of a document by their ids and names.
func byID(d *Document) map[string]map[string]*Policy {
	all := map[string]map[string]*Policy{}
	for i := range d.Policies {
		p := &d.Policies[i]
		if all[p.ID] == nil {
			all[p.ID] = map[string]*Policy{}
		}
		all[p.ID][p.Name] = p
	}
	return all
}

// onlyOne returns the policy that has an id after an edit, if no other has it before or after.
func onlyOne(after, before map[string]*Policy) (p *Policy) {
	for _, p = range after {
		if len(after) > 1 || len(before) > 1 {
			return nil
		}
	}
	return p
}

// countsAlike reports whether two limits count the same unit over the same period.
func countsAlike(a, b *Limit) bool {
	return a.Cost.Attribute == b.Cost.Attribute && periodOf(&a.Numbers) == periodOf(&b.Numbers)
}

// periodOf returns about how long the period of a limit is. It is 0 for permits.
func periodOf(l *bucket.Limit) time.Duration {
	const day = 24 * time.Hour
	units := [...]time.Duration{
		bucket.Minute: time.Minute, bucket.Hour: time.Hour, bucket.Day: day, bucket.Week: 7 * day, bucket.Month: 30 * day,
		bucket.Year: 365 * day, bucket.Prepaid: -1,
	}
	return cmp.Or(l.Period, units[l.Calendar])
}

// pairLimits returns for each limit of o its place in p, or -1. Equal limits pair first, and those of one name before others.
func pairLimits(o, p *Policy) []int {
	places := slices.Repeat([]int{-1}, len(o.Limits))
	equal := func(a, b *Limit) bool {
		x, y := &a.Numbers, &b.Numbers
		return countsAlike(a, b) && x.Algorithm == y.Algorithm && x.Count == y.Count && x.Burst == y.Burst
	}
	for _, alike := range []func(a, b *Limit) bool{equal, countsAlike} {
		for _, sameName := range []bool{true, false} {
			for i := range o.Limits {
				for j := 0; j < len(p.Limits) && places[i] < 0; j++ {
					was, is := &o.Limits[i], &p.Limits[j]
					if (was.Name == is.Name) == sameName && alike(was, is) && !slices.Contains(places, j) {
						places[i] = j
					}
				}
			}
		}
	}
	return places
}

// byPosition reports whether a policy has a limit that is named by its position, and has a name.
func byPosition(p *Policy, name string) bool {
	place, err := strconv.Atoi(name)
	return err == nil && place >= 1 && place <= len(p.Limits) && p.Limits[place-1].Name == name
}

// movesWithin returns the moves of a policy that keeps its id. places is the result of pairLimits.
func movesWithin(o, p *Policy, places []int) (moves []Move) {
	for i, j := range places {
		was := &o.Limits[i]
		if j >= 0 && p.Limits[j].Name == was.Name && p.Name != o.Name && p.ID != o.Name {
			moves = append(moves, Move{
				Policy: o, Limit: was, KeepsCounts: true, KeepsID: true, Effect: fmt.Sprintf("its policy is named %s now", p.Name),
				Remedy: "keep the old name, or first move those numbers to the id " + p.ID,
			})
		}
		if j >= 0 && isRenamed(o, p, was, &p.Limits[j]) {
			moves = append(moves, moveToAnotherName(o, p, places, i))
		}
	}
	return moves
}

// isRenamed reports whether two limits that pairLimits has paired are one limit under two names. They are not if the old
// name is written, and has other numbers for the same period now.
func isRenamed(o, p *Policy, was, is *Limit) bool {
	return was.Name != is.Name && (limitNamed(p.Limits, was.Name) == nil || crosses(o, p, was, is))
}

// crosses reports whether a limit takes the name of another one, or leaves its own to another one.
func crosses(o, p *Policy, was, is *Limit) bool {
	isOther := func(l *Limit) bool { return l != nil && (byPosition(p, l.Name) || !countsAlike(was, l)) }
	return isOther(limitNamed(p.Limits, was.Name)) || isOther(limitNamed(o.Limits, is.Name))
}

// moveToAnotherName returns the move of the i-th limit of o, which is renamed.
func moveToAnotherName(o, p *Policy, places []int, i int) Move {
	was, is := &o.Limits[i], &p.Limits[places[i]]
	leaves, takes := limitNamed(p.Limits, was.Name), limitNamed(o.Limits, is.Name)
	m := Move{
		Policy: o, Limit: was, Named: !byPosition(o, was.Name) || !byPosition(p, is.Name), KeepsCounts: was.BucketName() == is.BucketName(),
		Effect: fmt.Sprintf("it is named %q now", is.Name), Remedy: fmt.Sprintf("write name: %q on it", was.Name),
	}
	if onlyAdds := len(p.Limits) > len(o.Limits) && slices.IsSorted(places) && places[0] >= 0; onlyAdds && !m.Named {
		m.Remedy = "put the new limit last"
	} else if leaves != nil {
		m.Remedy += ", and give the other limits names of their own"
	}
	if m.KeepsCounts {
		return m
	}
	m.Crosses, m.Remedy = crosses(o, p, was, is), "to keep its counts, "+m.Remedy
	if takes != nil {
		m.Effect += ", so it would get the counts of " + takes.describe()
	} else {
		m.Effect += ", so it starts again"
	}
	if leaves != nil {
		m.Effect += fmt.Sprintf(", and %s would get its own", leaves.describe())
	}
	return m
}

// movesToAnotherKey returns the moves of the limits that keep their BucketName in a policy whose key or global changes.
func movesToAnotherKey(o, p *Policy, places []int) (moves []Move) {
	m := Move{Policy: o, KeepsName: true, NeedsNewBuckets: true}
	switch was, is := keyText(o.Key), keyText(p.Key); {
	case was != is:
		m.Effect, m.Remedy = fmt.Sprintf("its key is %s now, so it starts again", is), "to keep its counts, write key: "+was
	case o.Global != p.Global:
		m.Effect, m.Remedy = "global changes, so it starts again", fmt.Sprintf("to keep its counts, write global: %t", o.Global)
	default:
		return nil
	}
	for i, j := range places {
		if j >= 0 && p.Limits[j].BucketName() == o.Limits[i].BucketName() {
			m.Limit = &o.Limits[i]
			moves = append(moves, m)
		}
	}
	return moves
}

// movesToAddedPolicies returns the moves of the limits that leave a policy, which keeps its id, for one of added.
func movesToAddedPolicies(o, p *Policy, places []int, added map[likeness]*Policy) (moves []Move) {
	for i, j := range places {
		was := &o.Limits[i]
		if to := added[likenessBy(keyText(o.Key), was)]; j < 0 && to != nil {
			moves = append(moves, Move{
				Policy: o, Limit: was, Named: to.ID != to.Name, NeedsNewBuckets: true,
				Effect: fmt.Sprintf("it is in the policy %s now, so it starts again", to.Name),
				Remedy: fmt.Sprintf("to keep its counts, leave it in the policy %s with name: %q", p.Name, was.Name),
			})
		}
	}
	return moves
}

// movesToAnotherID returns the moves of a policy whose id is gone to its successor.
func movesToAnotherID(o, p *Policy) (moves []Move) {
	for i := range o.Limits {
		was := &o.Limits[i]
		if !slices.ContainsFunc(p.Limits, func(is Limit) bool { return countsAlike(was, &is) }) {
			continue
		}
		m := Move{
			Policy: o, Limit: was, Named: p.ID != p.Name || o.ID != o.Name,
			KeepsCounts:     p.BucketID() == o.BucketID() && p.Global == o.Global,
			NeedsNewBuckets: asksForNewBuckets(o, p),
			Effect:          fmt.Sprintf("it has the id %q now", p.ID), Remedy: fmt.Sprintf("write id: %s on the policy %s", o.ID, p.Name),
		}
		if !m.KeepsCounts {
			m.Effect, m.Remedy = m.Effect+", so it starts again", "to keep its counts, "+m.Remedy
		}
		moves = append(moves, m)
	}
	return moves
}

// describe returns the rate of a limit, or its permits.
func (l *Limit) describe() string {
	return cmp.Or(l.Rate, fmt.Sprintf("%d permits", l.Numbers.Count))
}

// String says what happens to the limit, and what avoids that.
func (m *Move) String() string {
	return fmt.Sprintf("%s/%s (%s): %s: %s", m.Policy.Name, m.Limit.Name, m.Limit.describe(), m.Effect, m.Remedy)
}
