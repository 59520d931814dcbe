// Package quorum tells an operator why a cluster has no leader, or that it is about to lose its quorum.
// The package is pure.
package quorum

import (
	"fmt"
	"slices"
	"strings"
)

// Voters are the ids of the voters in one node's log, by what that node sees of them. Each is in one list.
type Voters struct {
	Answering   []string // with the node itself, if it votes
	Unreachable []string
	Emptied     []string // they answer, but have lost their log and give no vote
	Resigned    []string // they answer, but their own log, which is newer, says that they have passed their vote on
	// Stateless is set if the voters have no disks, so that a dead one cannot return.
	Stateless bool
}

// A Sight is what a node sees of one voter. The zero Sight is a voter that answers and votes.
type Sight struct{ Unreachable, Emptied, Resigned bool }

// Add puts a voter into its list, which it keeps sorted.
func (v *Voters) Add(id string, seen Sight) {
	ids := &v.Answering
	switch {
	case seen.Emptied: // it may refuse raft's connections, and so seem unreachable
		ids = &v.Emptied
	case seen.Unreachable:
		ids = &v.Unreachable
	case seen.Resigned:
		ids = &v.Resigned
	}
	*ids = append(*ids, id)
	slices.Sort(*ids)
}

func (v *Voters) count() int {
	return len(v.Answering) + len(v.Unreachable) + len(v.Emptied) + len(v.Resigned)
}

// spare returns how many more voters answer than an election needs; it is negative if too few do.
func (v *Voters) spare() int { return len(v.Answering) - (v.count()/2 + 1) }

const recoverIt = "stop a surviving node and run weir cluster recover --data-dir DIR"

// NoLeader says who is missing for an election, whether waiting will help, and what to do.
func (v *Voters) NoLeader() string {
	missing, gone := -v.spare(), v.Unreachable
	if len(v.Resigned) > 0 { // there are fewer voters than this log knows
		missing = min(missing, len(gone))
	}
	switch {
	case v.count() == 0:
		return "this node's log names no voters yet: ask a member"
	case missing <= 0:
		return v.absent() + "enough voters respond, and an election takes seconds: try again; " +
			"if this lasts, check the links between the voters and their logs"
	case v.Stateless:
		return v.absent() + "after 30 s without a leader, the nodes start over as a new cluster"
	case missing > len(gone):
		return v.absent() + "too few voters are left, so waiting will not help: restore their data directories, or " + recoverIt
	}
	needed := list(gone, "and")
	switch {
	case missing == 1:
		needed = list(gone, "or")
	case missing < len(gone):
		needed = fmt.Sprintf("%d of %s", missing, needed)
	}
	return fmt.Sprintf("%san election needs %s with the old data; waiting helps only during a restart or a network cut; "+
		"if the data is lost for good, %s", v.absent(), needed, recoverIt)
}

// Risk says that one more failure would lose the quorum of a cluster that has a leader. It is empty if it would not.
func (v *Voters) Risk() string {
	switch {
	case v.count() == 0 || v.spare() > 0:
		return ""
	case v.count() == 1:
		return "one more failure would lose the quorum: the cluster has one voter, " + list(v.Answering, "and")
	case len(v.Answering) == v.count():
		return "one more failure would lose the quorum: it needs both voters, " + list(v.Answering, "and")
	case v.Stateless:
		return "one more failure would lose the quorum: " + v.absent() + "start a new node"
	}
	return "one more failure would lose the quorum: " + v.absent() +
		"start what is missing, or add a node and forget the lost one with weir cluster remove"
}

// absent names the voters that give no vote. Each clause ends with "; ".
func (v *Voters) absent() string {
	var b strings.Builder
	clause := func(ids []string, one, several string) {
		switch {
		case len(ids) == 1:
			fmt.Fprintf(&b, "voter %s %s; ", ids[0], one)
		case len(ids) > 1:
			fmt.Fprintf(&b, "voters %s %s; ", list(ids, "and"), several)
		}
	}
	clause(v.Unreachable, "is unreachable", "are unreachable")
	clause(v.Emptied, "has lost its data and cannot vote", "have lost their data and cannot vote")
	clause(v.Resigned, "has passed its vote on", "have passed their votes on")
	return b.String()
}

// list returns ids as "a, b and c", with a conjunction.
func list(ids []string, conjunction string) string {
	if len(ids) < 2 {
		return strings.Join(ids, "")
	}
	return strings.Join(ids[:len(ids)-1], ", ") + " " + conjunction + " " + ids[len(ids)-1]
}
