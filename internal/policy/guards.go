package policy

import (
	"fmt"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/schedule"
	"github.com/weir-io/weir/internal/policy/when"
)

// A guard is what a policy wants beside match: the time, and a condition.
type guard struct {
	group     string               // of the policy
	schedules []*schedule.Schedule // any of them must be on; none = always
	condition *when.Condition      // nil for none
	numbers   []int32              // of the attributes that the condition names
	sentClass bool                 // see testsSentClass
}

// newGuard returns the guard of a policy, nil for none.
func newGuard(p *document.Policy, number func(string) int32) *guard {
	if p.When == nil && len(p.Schedules) == 0 {
		return nil
	}
	g := &guard{group: p.Group, schedules: p.Schedules, condition: p.When}
	if p.When != nil {
		g.sentClass = testsSentClass(p.When)
		for _, name := range p.When.Names() {
			g.numbers = append(g.numbers, number(name))
		}
	}
	return g
}

// on reports whether a policy's schedules let it apply.
func (g *guard) on(now int64) bool {
	for _, s := range g.schedules {
		if s.On(now) {
			return true
		}
	}
	return len(g.schedules) == 0
}

// holds reports whether the request meets a guard. A condition that cannot be evaluated is
// not met, and counted.
func (sc *choiceScratch) holds(g *guard) bool {
	if sc.outlook.group != "" {
		sc.outlook.note(g, sc.facts.Date())
	}
	if !g.on(sc.facts.Date()) {
		return false
	}
	if g.condition == nil {
		return true
	}
	sc.guard = g
	ok, err := g.condition.Holds(sc)
	if !ok && g.sentClass && sc.sent(reserved.AgentClass) == "" {
		ok, err = g.condition.Holds(withoutClass{sc})
	}
	if err != nil {
		sc.failed++
	}
	return ok
}

var _ when.Input = (*choiceScratch)(nil)

// Attribute implements [when.Input] for the guard that is being asked.
func (sc *choiceScratch) Attribute(i int) string { return sc.values[sc.guard.numbers[i]] }

// Lookup implements [when.Input].
func (sc *choiceScratch) Lookup(name string) string { return sc.Value(name) }

// InList implements [when.Input].
func (sc *choiceScratch) InList(list, text string) bool {
	there := sc.facts.Records != nil && sc.facts.Records.InList(sc.domain, list, sc.recordValue(text), sc.facts.Date())
	if sc.outlook.records != nil {
		sc.noteEntryEnd(list, text)
	}
	if there && sc.trace != nil {
		sc.trace.list(list, text, NoAccess.String())
	}
	return there
}

// maxConditions is how many conditions beside match one request may have to meet or fail.
const maxConditions = 32

// guards reports a document of which one request may have to evaluate too many
// conditions. It adds up what the ways into the index hold at most: a request has one
// value for each attribute, so it finds one list of each.
func (x *index) guards(file string) document.Problems {
	last := -1
	for i := range x.entries {
		if g := x.entries[i].guard; g != nil && g.condition != nil && x.entries[i].rank.policy.Mode != document.Off {
			last = max(last, int(x.entries[i].doc))
		}
	}
	if last < 0 {
		return nil
	}
	n := x.guarded(x.always)
	for a := range x.by {
		by := &x.by[a]
		most := 0
		for _, list := range by.values {
			most = max(most, x.guarded(list))
		}
		n += most + x.guarded(by.there)
		if by.begins != nil {
			n += x.guardedBelow(by.begins, &by.begins.nodes[0])
		}
		if by.ends != nil {
			n += x.guardedBelow(by.ends, &by.ends.nodes[0])
		}
		if by.networks != nil {
			n += x.guardedAround(by.networks)
		}
	}
	if n <= maxConditions {
		return nil
	}
	p := x.entries[x.place[last]].rank.policy
	return document.Problems{{File: file, Line: p.Line, Column: p.Column, Path: "policies[" + p.Name + "].when",
		Message: fmt.Sprintf("one request may have to evaluate %d conditions in when, %d are allowed: name in match what these policies differ in, so that few are evaluated", n, maxConditions)}}
}

// guarded returns how many entries of a list have a condition.
func (x *index) guarded(list []int32) (n int) {
	for _, at := range list {
		if g := x.entries[at].guard; g != nil && g.condition != nil {
			n++
		}
	}
	return n
}

// guardedBelow returns how many guards one walk through a tree finds at most, from a node
// on.
func (x *index) guardedBelow(r *radix, n *radixNode) int {
	most := x.guarded(r.lists[n.whole:n.end])
	for i := range n.kids {
		most = max(most, x.guardedBelow(r, &r.nodes[n.kid+uint32(i)]))
	}
	return x.guarded(r.lists[n.list:n.whole]) + most
}

// guardedAround returns how many guards one address finds at most.
func (x *index) guardedAround(nets *netIndex) (most int) {
	sums := make([]int, len(nets.nodes)) // of each network and those around it, which come before it
	for i := range nets.nodes {
		sums[i] = x.guarded(nets.nodes[i].list)
		if around := nets.nodes[i].around; around >= 0 {
			sums[i] += sums[around]
		}
		most = max(most, sums[i])
	}
	return most
}
