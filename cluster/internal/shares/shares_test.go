package shares_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/shares"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/ring"
)

type node struct {
	*shares.Machine
	event.Situation
}

// three returns the owner of all partitions, their replica and a third member, who all reach each other.
func three() (owner, replica, third *node) {
	table := ring.Empty(1)
	for p := range table.Rows {
		table.Rows[p].Owner, table.Rows[p].Replica = 0, 1
	}
	all := []event.Process{{ID: "a", Boot: 1}, {ID: "b", Boot: 1}, {ID: "c", Boot: 1}}
	var nodes []*node
	for i, p := range all {
		table.Members = append(table.Members, ring.Member{ID: p.ID, Boot: p.Boot, State: ring.Up})
		nodes = append(nodes, &node{shares.New(new(event.Defaults())), event.Situation{Self: p, Table: table, Alive: slices.Delete(slices.Clone(all), i, i+1), Leased: true}})
	}
	return nodes[0], nodes[1], nodes[2]
}

// at returns a time, in milliseconds after the processes are ten seconds old.
func at(ms int64) event.Time {
	ns := int64(10*time.Second) + ms*int64(time.Millisecond)
	return event.Time{Mono: ns, Wall: ns}
}

func (n *node) loses(o *node) {
	n.Alive = slices.DeleteFunc(n.Alive, func(p event.Process) bool { return p == o.Self })
}

// borrow has one round of the node with a lender, and returns the answer.
func (n *node) borrow(now event.Time, from *node) *shares.Lent {
	lent := from.Lend(now, &from.Situation, n.Self, n.Step(now, &n.Situation))
	if lent != nil {
		n.Borrowed(&n.Situation, from.Self.ID, lent)
	}
	return lent
}

// wantHeld checks how much of a limit of 30 the node holds.
func (n *node) wantHeld(t *testing.T, now event.Time, want int64) {
	t.Helper()
	if got := n.Held().Of(now, bucket.Hash{}, 30); got != want {
		t.Errorf("%v holds %d at %+v, want %d", n.Self, got, now, want)
	}
}

func TestHealthyNodesBorrowNothing(t *testing.T) {
	owner, replica, third := three()
	for _, n := range []*node{owner, replica, third} {
		if b := n.Step(at(0), &n.Situation); b != nil {
			t.Errorf("%v asks for %+v", n.Self, b)
		}
		n.wantHeld(t, at(0), 10)
	}
}

func TestLoanEndsAtTheBorrowerFirst(t *testing.T) {
	owner, _, third := three()
	owner.Leased = false
	owner.borrow(at(0), third)
	for _, tt := range []struct{ ms, borrower, lender int64 }{{0, 20, 0}, {999, 20, 0}, {1000, 10, 0}, {1249, 10, 0}, {1250, 10, 10}} {
		owner.wantHeld(t, at(tt.ms), tt.borrower)
		third.wantHeld(t, at(tt.ms), tt.lender)
	}
}

// A suspended machine stops its monotonic clock, and a wall clock may jump. Neither gives a right two holders.
func TestLoanExpiresWhileBorrowerIsPaused(t *testing.T) {
	owner, _, third := three()
	owner.Leased = false
	owner.borrow(at(0), third)
	woken := event.Time{Mono: at(1).Mono, Wall: at(5000).Wall}
	owner.wantHeld(t, woken, 10)
	third.wantHeld(t, woken, 0)
	owner.Step(woken, &owner.Situation)
	owner.wantHeld(t, at(2), 10) // its wall clock was set back
}

// A process that replaces a dead lender does not know of the loan, so it waits until that has ended.
func TestLenderDies(t *testing.T) {
	owner, _, successor := three()
	owner.Leased = false
	young := event.Time{Mono: int64(1250 * time.Millisecond)}
	if lent := owner.borrow(young, successor); lent != nil {
		t.Errorf("a new process lent %+v", lent)
	}
	successor.wantHeld(t, young, 0)
	successor.wantHeld(t, event.Time{Mono: int64(1300 * time.Millisecond)}, 10)
}

func TestRightIsLentToOneProcess(t *testing.T) {
	owner, replica, third := three()
	replica.loses(owner)
	if replica.borrow(at(0), third) != nil {
		t.Error("a member that reaches the owner lent to the replica")
	}
	owner.Leased = false
	owner.borrow(at(0), third)
	third.loses(owner)
	if replica.borrow(at(1000), third) != nil || third.Stats().Refused != 1 {
		t.Errorf("the owner's loan was lent again: %+v", third.Stats())
	}
	replica.borrow(at(1250), third)
	replica.wantHeld(t, at(1250), 20)
}

func TestReplicaOfASlowOwnerBorrows(t *testing.T) {
	owner, replica, third := three()
	replica.Slow, third.Slow = []event.Process{owner.Self}, []event.Process{owner.Self}
	replica.borrow(at(0), third)
	replica.wantHeld(t, at(0), 20)
}

func TestBorrowerStopsAtOnce(t *testing.T) {
	owner, _, third := three()
	owner.Leased = false
	lent := owner.borrow(at(0), third)
	owner.Leased = true
	owner.Borrowed(&owner.Situation, "c", lent)
	owner.wantHeld(t, at(1), 10)
	third.wantHeld(t, at(1), 0)
}

// The lender cannot use its right before the loan ends, so a borrower that dropped it would leave both without it.
func TestLoanOutlastsAMoveOfItsPartition(t *testing.T) {
	owner, _, third := three()
	owner.Leased = false
	owner.borrow(at(0), third)
	moved := *owner.Table
	moved.Rows[0].Owner, moved.Rows[0].Replica = 1, 2
	owner.Table, third.Table = &moved, &moved
	if lent := owner.borrow(at(250), third); lent == nil || lent.Rows.Has(0) {
		t.Fatalf("the next loan is %+v, want all but the moved partition", lent)
	}
	for _, tt := range []struct{ ms, borrower, lender int64 }{{250, 20, 0}, {999, 20, 0}, {1000, 10, 0}, {1250, 10, 10}} {
		owner.wantHeld(t, at(tt.ms), tt.borrower)
		third.wantHeld(t, at(tt.ms), tt.lender)
	}
	if got := owner.Held().Of(at(250), bucket.Hash{Lo: 1}, 30); got != 20 {
		t.Errorf("with a renewed loan it holds %d, want 20", got)
	}
}

func TestUnexpectedAnswersLendNothing(t *testing.T) {
	owner, _, third := three()
	owner.Leased = false
	first := owner.borrow(at(0), third)
	second := owner.borrow(at(250), third)
	for name, ok := range map[string]bool{
		"out of order":     owner.Borrowed(&owner.Situation, "c", first),
		"that is repeated": owner.Borrowed(&owner.Situation, "c", second),
		"never asked":      owner.Borrowed(&owner.Situation, "b", &shares.Lent{Round: second.Round + 1, Rows: second.Rows}),
		"of no member":     owner.Borrowed(&owner.Situation, "x", second),
		"of the own right": owner.Borrowed(&owner.Situation, "a", second),
	} {
		if ok {
			t.Errorf("an answer %s is taken", name)
		}
	}
	owner.wantHeld(t, at(250), 20)
	for ms := int64(500); ms <= 2250; ms += 250 {
		owner.Step(at(ms), &owner.Situation)
	}
	owner.Borrowed(&owner.Situation, "c", second) // stale
	owner.wantHeld(t, at(2250), 10)
}

func TestRepeatedRequestLendsNothing(t *testing.T) {
	owner, _, third := three()
	owner.Leased = false
	first, second := owner.Step(at(0), &owner.Situation), owner.Step(at(250), &owner.Situation)
	third.Lend(at(250), &third.Situation, owner.Self, second)
	for name, b := range map[string]*shares.Borrow{"overtaken": first, "repeated": second} {
		if third.Lend(at(1400), &third.Situation, owner.Self, b) != nil {
			t.Errorf("a request that is %s is answered", name)
		}
	}
	third.wantHeld(t, at(1500), 10)
	if got := third.Stats().Ignored; got != 2 {
		t.Errorf("%d requests are counted as ignored, want 2", got)
	}
	next, table := event.Process{ID: "a", Boot: 2}, *third.Table
	table.Members = slices.Clone(table.Members)
	table.Members[0].Boot, third.Alive[0], third.Table = next.Boot, next, &table
	if third.Lend(at(1500), &third.Situation, next, first) == nil {
		t.Error("the first request of the node's next process is not answered")
	}
}

// An owner that has lost its lease alone often misses checks too. Those go to the replica, which needs a right for them.
func TestReplicaWithLeaseKeepsItsRight(t *testing.T) {
	owner, replica, _ := three()
	owner.Leased = false
	replica.Table.Rows[1].Replica = 2
	lent := owner.borrow(at(0), replica)
	if lent == nil || !lent.Rows.Has(1) {
		t.Error("a member kept its right for a partition that it does not replicate")
	}
	owner.wantHeld(t, at(0), 10)
	replica.wantHeld(t, at(0), 10)

	replica.Leased = false
	owner.borrow(at(250), replica)
	owner.wantHeld(t, at(250), 20)
	replica.wantHeld(t, at(250), 0)
}
