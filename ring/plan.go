package ring

import "slices"

// MaxFilling is how many rows of one owner have a target at once, by [Table.Next].
const MaxFilling = 32

// A Plan is the next step of a table towards where its rows belong.
type Plan struct {
	// Change is what the log should hold next; nil if the table may stay as it is.
	Change *Change
	// HandOver are the partitions whose replica is to become the owner. Only the owner can
	// do that without losing anything.
	HandOver []int
	// Moving is how many rows are not where they belong.
	Moving int
}

// Next returns the next step towards rows that lie on members as want has them, which
// [Place] made of the same members. A member that is leaving in want alone is drained without
// a change of the list.
//
// A row keeps an owner that is up or leaving until the
// owner hands it over, and a replica until another one is filled. Rows of a silent owner, or
// of one that is not a member any more, go to their replica at once: the caller makes sure
// that the owner does not decide any more.
func (t *Table) Next(members []Member, want *Table, avoid Avoid) Plan {
	return t.NextFilling(members, want, avoid, MaxFilling)
}

// NextFilling is Next with another bound on the rows of one owner that have a target at once.
func (t *Table) NextFilling(members []Member, want *Table, avoid Avoid, maxFilling int) Plan {
	p := planner{t: t, members: members, want: want, avoid: avoid, maxFilling: maxFilling}
	if !slices.Equal(t.Members, members) {
		p.plan.Change = &Change{MembersEpoch: t.MembersEpoch, Members: members}
	}
	moved := *t
	moved.replaceMembers(t.MembersEpoch, members)
	p.filling, p.owns = make([]int, len(members)), make([]bool, len(members))
	for _, r := range moved.Rows {
		if r.Owner == None {
			continue
		}
		if p.owns[r.Owner] = true; r.Target != None {
			p.filling[r.Owner]++
		}
	}
	for at := range moved.Rows {
		p.row(at, &moved.Rows[at])
	}
	return p.plan
}

// A planner is a Plan in the making.
type planner struct {
	t       *Table
	members []Member
	want    *Table
	avoid   Avoid
	filling []int  // rows with a target, by their owner
	owns    []bool // whether a member owns any row
	plan    Plan

	maxFilling int
}

func (p *planner) alive(place int16) bool { return place != None && p.members[place].State != Silent }
func (p *planner) up(place int16) bool    { return place != None && p.want.Members[place].State == Up }

// row plans the next step of one row, whose places are those in p.members.
func (p *planner) row(at int, r *Row) {
	now := RowChange{Partition: at, From: p.t.Rows[at].Epoch, Owner: r.Owner, Replica: r.Replica, Target: r.Target}
	next := now
	if !p.alive(next.Owner) {
		next.Owner, _ = p.wanted(at, None)
		next.Replica, next.Target = None, None
		if p.alive(r.Replica) {
			next.Owner = r.Replica
		}
	}
	if !p.alive(next.Replica) {
		next.Replica = None
	}
	if next.Owner == None {
		p.change(&now, &next)
		return
	}
	// The row needs the member that is to own it beside its owner, or that member's replica.
	owner, replica := p.wanted(at, next.Owner)
	need := owner
	if need == next.Owner {
		need = replica
	}
	leaving := !p.up(next.Owner)
	if next.Target != None && (next.Target != need || !p.up(next.Target)) {
		p.filling[next.Owner]--
		next.Target = None
	}
	if need == None && next.Replica != None && !p.up(next.Replica) {
		// The replica leaves, and has no successor. It keeps its copy until the end of its drain.
		if p.owns[next.Replica] {
			need = next.Replica
		} else {
			next.Replica = None
		}
	}
	switch {
	case next.Replica == need || leaving && p.takes(next.Owner, next.Replica):
		if next.Target = None; next.Owner != owner && next.Replica != None {
			p.plan.HandOver = append(p.plan.HandOver, at)
			p.plan.Moving++
		}
	case next.Replica == None: // not bounded by maxFilling: the row has no copy meanwhile
		next.Replica, next.Target = need, None
	case next.Target == None:
		p.plan.Moving++
		if p.filling[next.Owner] < p.maxFilling {
			p.filling[next.Owner]++
			next.Target = need
		}
	default:
		p.plan.Moving++
	}
	p.change(&now, &next)
}

// change notes a row that is to change.
func (p *planner) change(now, next *RowChange) {
	if *now == *next {
		return
	}
	if p.plan.Change == nil {
		p.plan.Change = &Change{MembersEpoch: p.t.MembersEpoch}
	}
	p.plan.Change.Rows = append(p.plan.Change.Rows, *next)
}
