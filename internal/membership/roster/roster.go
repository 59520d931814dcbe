// Package roster decides which silent members of a cluster are replaced by new ones.
//
// Each new member replaces at most one member that was already silent when it joined. That member leaves the table once it
// has been silent for a minute. It may only be cut off, so the roster remembers it until it returns or is given up.
//
// Every node steps a [Roster], and takes over the [State] of the leader's. A new leader therefore goes on where the last one
// stopped. The package is pure. Times are Unix nanoseconds.
package roster

import (
	"slices"
	"time"

	"github.com/weir-io/weir/ring"
)

const (
	// replaceAfter is how long a member must have been silent before it is replaced.
	replaceAfter = int64(time.Minute)
	// giveUpAfter is how long a node must have been silent before its hits count as lost. It is no shorter than for a member
	// without a successor.
	giveUpAfter = int64(10*time.Minute) + takeoverTime
	// noticeTime is how long a member may have been silent before a step sees that.
	noticeTime = int64(3 * time.Second)
	// takeoverTime is how much silence counts before the table calls a member silent. After a longer one, the fault may be this
	// node's own.
	takeoverTime = int64(15 * time.Second)
)

// An Absence is a member that does not answer.
type Absence struct {
	ID    string
	Since int64
	// Successor is the id of the member that replaces it, or "".
	Successor string
	// Until is when a replaced node is given up. It is 0 while the table lists the node.
	Until int64
}

// Replaced reports whether the node has left the table.
func (a Absence) Replaced() bool { return a.Until != 0 }

// Due reports whether the node should not be in the table.
func (a Absence) Due(now int64) bool {
	return a.Replaced() || (a.Successor != "" && now-a.Since >= replaceAfter)
}

// A Newcomer is a node that has joined lately, and has replaced no member yet.
type Newcomer struct {
	ID     string
	Joined int64
}

// A State is what nodes tell each other. Both lists have the oldest entry first.
type State struct {
	Absences  []Absence
	Newcomers []Newcomer
}

// A View is what a node sees at one moment.
type View struct {
	Table *ring.Table
	// Servers is raft's configuration. Unlike the table, it keeps a node that restarts.
	Servers []ring.Server
	Answers func(id string) bool
	// Expected has the ids of the members that are never replaced.
	Expected []string
}

// A Roster follows the members at one node. The zero Roster has seen none.
type Roster struct {
	State
	servers []ring.Server // those of the last step
}

// Step brings the state up to date. It is called about once a second.
func (r *Roster) Step(now int64, v View) {
	r.followNewcomers(now, v)
	r.followAbsences(now, v)
	r.chooseSuccessors(v)
}

func (r *Roster) followNewcomers(now int64, v View) {
	for _, s := range v.Servers {
		known := slices.ContainsFunc(r.servers, func(old ring.Server) bool { return old.ID == s.ID }) ||
			slices.ContainsFunc(r.Newcomers, func(n Newcomer) bool { return n.ID == s.ID })
		if r.servers != nil && !known {
			r.Newcomers = append(r.Newcomers, Newcomer{s.ID, now})
		}
	}
	r.servers = v.Servers
	r.Newcomers = slices.DeleteFunc(r.Newcomers, func(n Newcomer) bool {
		isServer := slices.ContainsFunc(v.Servers, func(s ring.Server) bool { return s.ID == n.ID })
		return !isServer || now-n.Joined >= giveUpAfter
	})
}

func (r *Roster) followAbsences(now int64, v View) {
	var kept []Absence
	for _, a := range r.Absences {
		place := v.Table.Find(a.ID)
		switch {
		case place >= 0 && v.Answers(a.ID):
			continue
		case place >= 0 && v.Table.Members[place].State != ring.Silent:
			a = Absence{ID: a.ID, Since: max(a.Since, now-takeoverTime)}
		case place < 0 && a.Successor == "":
			continue
		case place < 0 && !a.Replaced():
			a.Until = a.Since + giveUpAfter
			r.Newcomers = slices.DeleteFunc(r.Newcomers, func(n Newcomer) bool { return n.ID == a.Successor })
		}
		if !a.Replaced() || now < a.Until {
			kept = append(kept, a)
		}
	}
	for _, m := range v.Table.Members {
		known := slices.ContainsFunc(kept, func(a Absence) bool { return a.ID == m.ID })
		if !known && m.State != ring.Leaving && !v.Answers(m.ID) {
			kept = append(kept, Absence{ID: m.ID, Since: now})
		}
	}
	r.Absences = kept
}

// chooseSuccessors chooses again at each step, since a member that returns frees its successor.
func (r *Roster) chooseSuccessors(v View) {
	free := slices.Clone(r.Newcomers)
	for i := range r.Absences {
		a := &r.Absences[i]
		if a.Replaced() {
			continue
		}
		a.Successor = ""
		if v.Table.Members[v.Table.Find(a.ID)].State != ring.Silent || slices.Contains(v.Expected, a.ID) {
			continue
		}
		first := slices.IndexFunc(free, func(n Newcomer) bool {
			return n.ID != a.ID && n.Joined >= a.Since-noticeTime && v.Table.Find(n.ID) >= 0
		})
		if first >= 0 {
			a.Successor = free[first].ID
			free = slices.Delete(free, first, first+1)
		}
	}
}

// Forget gives a node up at once, because an operator has removed it.
func (r *Roster) Forget(id string) {
	r.Absences = slices.DeleteFunc(r.Absences, func(a Absence) bool { return a.ID == id })
}

// Restore takes the replaced nodes that an earlier process has saved. They could not return while the cluster was down, so
// they get their whole time again.
func (r *Roster) Restore(now int64, replaced []Absence) {
	for _, a := range replaced {
		a.Until = now + giveUpAfter
		r.Absences = append(r.Absences, a)
	}
}
