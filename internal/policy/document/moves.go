package document

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/weir-io/weir/bucket"
)

// A Move is an edit that keeps a limit, but gives it another name or its policy another id. Counts and clients' own numbers
// stay with the old name.
type Move struct {
	Policy *Policy // before the edit
	Limit  *Limit
	// Crosses is set if the limit gets the counts of another one, or leaves its own to another one.
	Crosses bool
	// Named is set if the user has written or removed the name or the id that differs.
	Named bool
	// Effect says what happens to the limit, and Remedy what keeps its counts.
	Effect, Remedy string
}

// IsQuota reports whether the limit is metered, or counts a day or more.
func (m *Move) IsQuota() bool {
	l := &m.Limit.Numbers
	return m.Policy.Meter != nil || l.Period >= 24*time.Hour || l.Calendar >= bucket.Day
}

// Moves returns the limits that have moved between two documents of a domain. It leaves out prepaid balances.
func Moves(old, doc *Document) (moves []Move) {
	before, after := byID(old), byID(doc)
	added := map[string][]*Policy{} // by their keys
	for i := range doc.Policies {
		if p := &doc.Policies[i]; before[p.ID] == nil {
			added[keyText(p.Key)] = append(added[keyText(p.Key)], p)
		}
	}
	for i := range old.Policies {
		o := &old.Policies[i]
		if o.Mode == Off {
			continue
		}
		if same := after[o.ID]; same == nil {
			moves = append(moves, movesToAnotherID(o, added[keyText(o.Key)])...)
		} else if p := cmp.Or(same[o.Name], onlyOne(same, before[o.ID])); p != nil {
			moves = append(moves, movesWithin(o, p)...)
		}
	}
	return slices.DeleteFunc(moves, func(m Move) bool { return m.Limit.Numbers.IsBalance() })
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
	equal := func(a, b *Limit) bool { return countsAlike(a, b) && a.Numbers.Count == b.Numbers.Count }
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

// movesWithin returns the moves of a policy that keeps its id.
func movesWithin(o, p *Policy) (moves []Move) {
	for i, j := range pairLimits(o, p) {
		was := &o.Limits[i]
		if j < 0 || p.Limits[j].Name == was.Name {
			continue
		}
		name := p.Limits[j].Name
		leaves, takes := limitNamed(p.Limits, was.Name), limitNamed(o.Limits, name)
		m := Move{
			Policy: o, Limit: was, Named: !byPosition(o, was.Name) || !byPosition(p, name),
			Crosses: (leaves != nil && byPosition(p, was.Name)) || (takes != nil && byPosition(p, name)),
			Effect:  fmt.Sprintf("it is named %q now, so it starts again", name),
			Remedy:  fmt.Sprintf("write name: %q on it", was.Name),
		}
		if leaves != nil && !m.Crosses {
			continue // the user has given the old name to other numbers
		}
		if takes != nil {
			m.Effect = fmt.Sprintf("it is named %q now, so it would get the counts of %s", name, takes.describe())
		}
		if leaves != nil {
			m.Effect += fmt.Sprintf(", and %s would get its own", leaves.describe())
			m.Remedy += ", and give the other limits names of their own"
		}
		moves = append(moves, m)
	}
	return moves
}

// movesToAnotherID returns the moves of a policy whose id is gone. added are the policies with a new id and the same key.
func movesToAnotherID(o *Policy, added []*Policy) (moves []Move) {
	if at := slices.IndexFunc(added, func(p *Policy) bool { return p.Name == o.Name }); at >= 0 {
		added = added[at : at+1]
	}
	for i := range o.Limits {
		was := &o.Limits[i]
		hasIt := func(p *Policy) bool {
			return slices.ContainsFunc(p.Limits, func(is Limit) bool { return countsAlike(was, &is) })
		}
		if at := slices.IndexFunc(added, hasIt); at >= 0 {
			p := added[at]
			moves = append(moves, Move{
				Policy: o, Limit: was, Named: p.ID != p.Name || p.Name == o.Name,
				Effect: fmt.Sprintf("it has the id %q now, so it starts again", p.ID),
				Remedy: fmt.Sprintf("write id: %s on the policy %s", o.ID, p.Name),
			})
		}
	}
	return moves
}

// describe returns the rate of a limit, or its permits.
func (l *Limit) describe() string {
	return cmp.Or(l.Rate, fmt.Sprintf("%d permits", l.Numbers.Count))
}

// String says what happens to the limit, and what keeps its counts.
func (m *Move) String() string {
	return fmt.Sprintf("%s/%s (%s): %s: to keep its counts, %s", m.Policy.Name, m.Limit.Name, m.Limit.describe(), m.Effect, m.Remedy)
}
