package lead

import (
	"slices"

	"github.com/weir-io/weir/ring"
)

// Resign returns the next change that lets a server stop without costing the cluster its quorum. ok is
// false if it may stop now. Each change must be made on the configuration that the one before it gave.
//
// A voter passes its vote to a member of the zone with the fewest voters. If no member can vote, it keeps the vote as long
// as the voters that stay are a majority, since it may only be restarting. Otherwise it loses the vote
// together with absent voters, so that the number of voters stays odd.
func Resign(v *View, id string) (c Change, ok bool) {
	at := v.server(id)
	if at < 0 || !v.Servers[at].Voter {
		return Change{}, false
	}
	var staying, absent, successors []ring.Server
	for _, s := range v.Servers {
		n := v.find(s.ID)
		stays := n != nil && n.Answers && isUp(v.Table, n) // a member that leaves still answers
		switch {
		case s.ID == id:
		case s.Voter && stays:
			staying = append(staying, s)
		case s.Voter && (n == nil || !n.Answers): // first, since the others can still commit changes
			absent = slices.Insert(absent, 0, s)
		case s.Voter:
			absent = append(absent, s)
		case stays && n.Durable:
			successors = append(successors, s)
		}
	}
	switch {
	case (len(staying)+len(absent))%2 == 1 && len(staying) > len(absent):
		return demote(v.Servers[at], "it stops"), true
	case len(successors) > 0:
		return promote(countZones(v, staying).successor(successors), "successor of a voter that stops"), true
	case len(staying) > 0 && len(staying) <= len(absent):
		return demote(absent[0], "the cluster shrinks"), true
	}
	return Change{}, false
}
