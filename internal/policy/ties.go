package policy

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/schedule"
)

// Bounds of the search for ties in one document. Policies that the search does not reach
// are told apart by a priority, so it is not worth more.
const (
	tieSteps  = 50_000_000 // comparisons of bytes, some 80 ms
	pairSteps = 16         // cost of comparing two policies, in the same unit
	fewTied   = 24         // policies that are simply compared in pairs
	maxTies   = 20         // reported at a time
)

// A tieFinder looks for two policies of a group that one request can match and that
// only their names tell apart.
type tieFinder struct {
	index    *index
	file     string
	steps    int
	seen     map[[2]int32]bool
	problems document.Problems
	refusals document.Problems // ties of widened entries, which a stored document may have
	warnings []string
	// exemptions is set if two exemptions tie, which is no problem.
	exemptions bool
}

// ties reports the ties of a document, and a warning if the search ran out of steps.
func (d *domainPolicies) ties(file string) (warnings []string, refusals, problems document.Problems) {
	t := &tieFinder{index: d.index, file: file, steps: tieSteps, seen: map[[2]int32]bool{}}
	for i := 0; i < len(d.entries) && d.entries[i].rank.policy.Mode != document.Off; {
		a := &d.entries[i]
		j := i + 1
		for j < int(a.groupEnd) && a.rank.ties(d.entries[j].rank) {
			j++
		}
		set := make([]int32, 0, j-i)
		for ; i < j; i++ {
			set = append(set, int32(i))
		}
		t.search(set)
	}
	warnings, d.exemptionsTie = t.warnings, t.exemptions
	if t.steps < 0 {
		warnings = append(warnings, fmt.Sprintf("%s: too many policies of equal priority to compare them all; if a request matches two of a group, the first name wins: set priority", file))
	}
	return warnings, t.refusals, t.problems
}

// ExemptionsTie reports whether one request can match two exemptions of a domain that rank equally. Release v0.11.0 may refuse that.
func (s *Snapshot) ExemptionsTie(domain string) bool {
	d := s.domain(domain)
	return d != nil && d.exemptionsTie
}

func (t *tieFinder) done() bool { return t.steps < 0 || len(t.problems)+len(t.warnings) >= maxTies }

// search reports the ties within a set of entries that are equal in rank. A large set is
// sorted by what one attribute's value begins with: only entries of which one's text
// begins with the other's can match the same value.
func (t *tieFinder) search(set []int32) {
	if len(set) <= fewTied {
		for i, a := range set {
			t.compareAll(a, set[i+1:])
		}
		return
	}
	items, rest := t.sort(set, t.distinctive(set))
	var around []tieItem // the items whose text the current one begins with
	for i := 0; i < len(items) && !t.done(); i++ {
		it := items[i]
		for len(around) > 0 && !around[len(around)-1].holds(it) {
			around = around[:len(around)-1]
		}
		for _, o := range around {
			t.compare(it.entry, o.entry)
		}
		around = append(around, it)
	}
	for _, a := range rest {
		t.compareAll(a, set)
	}
}

func (t *tieFinder) compareAll(a int32, others []int32) {
	for _, b := range others {
		if t.done() {
			return
		}
		t.compare(a, b)
	}
}

// distinctive returns the attribute of which a set names the most different patterns.
func (t *tieFinder) distinctive(set []int32) (attribute int32) {
	type named struct {
		attribute int32
		text      string
	}
	seen, count, most := map[named]bool{}, map[int32]int{}, 0
	for _, at := range set {
		for _, c := range t.index.entries[at].stated() {
			for _, v := range c.spec.Values {
				if n := (named{c.attribute, v}); !seen[n] {
					seen[n] = true
					count[c.attribute]++
				}
			}
			if n := count[c.attribute]; n > most {
				attribute, most = c.attribute, n
			}
		}
	}
	return attribute
}

// A tieItem is one text that an entry's attribute may be, or begin with.
type tieItem struct {
	text  string
	exact bool // the value is text
	entry int32
}

// holds reports whether a value of o may be one of it. Items are compared in the order of
// their texts, so o's is not shorter.
func (it tieItem) holds(o tieItem) bool {
	if it.exact {
		return it.text == o.text
	}
	return strings.HasPrefix(o.text, it.text)
}

// sort returns what the values of an attribute begin with, in the order of the texts and
// exact ones last, and the entries of which nothing can be said.
func (t *tieFinder) sort(set []int32, attribute int32) (items []tieItem, rest []int32) {
	specs := make([]*document.Condition, len(set))
	globs, nets := false, false // whether the attribute has any
	for i, at := range set {
		for _, c := range t.index.entries[at].stated() {
			if c.attribute == attribute {
				specs[i] = c.spec
				globs, nets = globs || len(c.spec.Globs) > 0, nets || len(c.spec.Nets) > 0
			}
		}
	}
	for i, at := range set {
		c := specs[i]
		if c == nil || c.Kind == pattern.Any || c.Kind == pattern.Named || globs && nets || slices.ContainsFunc(c.Globs, func(g *pattern.Glob) bool { return g.Prefix == "" }) {
			rest = append(rest, at)
			continue
		}
		for _, v := range c.Plain {
			if ip, ok := pattern.ParseAddr(v); ok && nets {
				v = bits(netip.PrefixFrom(ip, ip.BitLen()))
			}
			items = append(items, tieItem{v, true, at})
		}
		for _, g := range c.Globs {
			items = append(items, tieItem{g.Prefix, false, at})
		}
		for _, n := range c.Nets {
			items = append(items, tieItem{bits(n), false, at})
		}
	}
	slices.SortFunc(items, func(a, b tieItem) int {
		if c := strings.Compare(a.text, b.text); c != 0 || a.exact == b.exact {
			return cmp.Or(c, cmp.Compare(a.entry, b.entry))
		}
		if a.exact {
			return 1
		}
		return -1
	})
	return items, rest
}

// bits spells a network as a text of zeros and ones; the texts of networks within it begin
// with it.
func bits(n netip.Prefix) string {
	b := append(make([]byte, 0, n.Bits()+2), 0, byte(n.Addr().BitLen()))
	raw := n.Addr().AsSlice()
	for i := range n.Bits() {
		b = append(b, '0'+raw[i/8]>>(7-i%8)&1)
	}
	return string(b)
}

// compare reports two entries that one request can match.
func (t *tieFinder) compare(a, b int32) {
	if t.steps -= pairSteps; a == b || t.done() || !t.bothMatch(&t.index.entries[a], &t.index.entries[b]) {
		return
	}
	one, other := t.index.entries[a].doc, t.index.entries[b].doc
	pair := [2]int32{min(one, other), max(one, other)}
	if t.seen[pair] {
		return
	}
	t.seen[pair] = true
	first, second := t.index.entries[a].rank.policy, t.index.entries[b].rank.policy
	if second.Line < first.Line {
		first, second = second, first
	}
	if neverTogether(first.Schedules, second.Schedules) {
		return
	}
	if first.Unlimited && second.Unlimited && first.Mode == second.Mode { // either gives the same result
		t.exemptions = true
		return
	}
	p := document.Problem{File: t.file, Line: second.Line, Column: second.Column, Path: "policies[" + second.Name + "]"}
	if first.When != nil && first.When.String() != second.When.String() {
		p.Message = fmt.Sprintf("may tie with policy %q on line %d: both are of group %q, and whether one request can meet both conditions in when is not known; if it does, the first name wins: set priority", first.Name, first.Line, first.Group)
		t.warnings = append(t.warnings, p.String())
		return
	}
	p.Message = fmt.Sprintf("ties with policy %q on line %d: both are of group %q, one request can match both and neither is more specific: set priority", first.Name, first.Line, first.Group)
	if !t.index.entries[a].rank.widened && !t.index.entries[b].rank.widened {
		t.problems = append(t.problems, p)
	} else if len(t.refusals) < maxTies {
		t.refusals = append(t.refusals, p)
	}
}

// neverTogether reports whether the schedules of two policies are known to be never on at
// the same time.
func neverTogether(a, b []*schedule.Schedule) bool {
	for _, s := range a {
		for _, o := range b {
			if !schedule.NeverTogether(s, o) {
				return false
			}
		}
	}
	return len(a) > 0 && len(b) > 0
}

// bothMatch reports whether one request can match both: on every attribute that both
// name, some value fits both. It reports false when the steps run out.
func (t *tieFinder) bothMatch(a, b *entry) bool {
	if a.doc == b.doc { // two routes of one policy
		return false
	}
	for _, x := range a.stated() {
		for _, y := range b.stated() {
			if x.attribute == y.attribute && !x.spec.Overlaps(&y.spec.Set, &t.steps) {
				return false
			}
		}
	}
	return true
}
