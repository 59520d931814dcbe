package ring_test

import (
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/ring"
)

// step does what a plan asks for: the leader's change, then each owner's part: targets that
// are filled become replicas, replicas become owners.
func step(t interface{ Fatalf(string, ...any) }, table *ring.Table, members []ring.Member) (next *ring.Table, done bool) {
	return carryOut(t, table, table.Next(members, ring.Place(members), ring.Avoid{}))
}

func carryOut(t interface{ Fatalf(string, ...any) }, table *ring.Table, plan ring.Plan) (next *ring.Table, done bool) {
	apply := func(c *ring.Change) {
		after, changed, err := table.Apply(table.Epoch+1, c)
		if err != nil || changed != len(c.Rows) {
			t.Fatalf("apply a change of %d rows: %d changed, %v", len(c.Rows), changed, err)
		}
		table = after
	}
	if plan.Change != nil {
		apply(plan.Change)
	}
	owners := &ring.Change{MembersEpoch: table.MembersEpoch}
	for p, r := range table.Rows {
		move := ring.RowChange{Partition: p, From: r.Epoch, Owner: r.Owner, Replica: r.Replica, Target: ring.None}
		switch {
		case slices.Contains(plan.HandOver, p):
			move.Owner, move.Replica = r.Replica, r.Owner
		case r.Target != ring.None:
			move.Replica = r.Target
		default:
			continue
		}
		owners.Rows = append(owners.Rows, move)
	}
	if len(owners.Rows) > 0 {
		apply(owners)
	}
	return table, plan.Change == nil && len(owners.Rows) == 0
}

// After any changes of the members, plans lead to a table with every row at the members
// that placement chooses. On the way a row moves to its replica only, unless its owner is
// silent or no longer a member.
func TestPlansLeadToPlacement(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		table := ring.Empty(0)
		members := members("a", "b", "c", "d", "e")
		for change := range 4 {
			var now []ring.Member
			for _, m := range members {
				switch rapid.IntRange(0, 5).Draw(t, "what becomes of "+m.ID) {
				case 0:
					continue // it is no member
				case 1:
					m.State = ring.Silent
				case 2:
					m.State = ring.Leaving
				case 3:
					m.Boot += ring.Boot(change) // it has restarted
				}
				now = append(now, m)
			}
			if !slices.ContainsFunc(now, func(m ring.Member) bool { return m.State == ring.Up }) {
				continue
			}
			want := ring.Place(now)
			for n, done := 0, false; !done; n++ {
				before := table
				table, done = carryOut(t, table, table.Next(now, want, ring.Avoid{}))
				for p := range table.Rows {
					was, is := before.Owner(p), table.Owner(p)
					if was == nil || *was == *is || was.ID == is.ID && was.Boot == is.Boot {
						continue
					}
					i := slices.IndexFunc(now, func(m ring.Member) bool { return m.ID == was.ID && m.Boot == was.Boot && m.State != ring.Silent })
					replica := before.Rows[p].Replica
					if i >= 0 && (replica == ring.None || before.Members[replica].ID != is.ID) {
						t.Fatalf("row %d went from %s, which lives, to %s, which was not its replica", p, was.ID, is.ID)
					}
				}
				if n > 200 {
					t.Fatalf("rows still move after %d steps", n)
				}
			}
			for p, r := range table.Rows {
				if w := want.Rows[p]; r.Owner != w.Owner || r.Replica != w.Replica || r.Target != ring.None {
					t.Fatalf("row %d is %+v, want owner %d and replica %d", p, r, w.Owner, w.Replica)
				}
			}
		}
	})
}

// A row that changed since a change was made stays as it is; the others change.
func TestRowsAreComparedAndSet(t *testing.T) {
	all := members("a", "b", "c")
	first, _, err := ring.Empty(0).Apply(1, ring.Empty(0).Next(all, ring.Place(all), ring.Avoid{}).Change)
	if err != nil {
		t.Fatal(err)
	}
	swap := func(p int) ring.RowChange {
		r := first.Rows[p]
		return ring.RowChange{Partition: p, From: r.Epoch, Owner: r.Replica, Replica: r.Owner, Target: ring.None}
	}
	second, changed, err := first.Apply(2, &ring.Change{MembersEpoch: 1, Rows: []ring.RowChange{swap(7)}})
	if err != nil || changed != 1 {
		t.Fatalf("%d rows changed, %v", changed, err)
	}
	third, changed, err := second.Apply(3, &ring.Change{MembersEpoch: 1, Rows: []ring.RowChange{swap(7), swap(8)}})
	if err != nil || changed != 1 {
		t.Fatalf("%d rows changed, %v, want one", changed, err)
	}
	if third.Rows[7] != second.Rows[7] || third.Rows[8].Owner != first.Rows[8].Replica || third.Rows[8].Since != 3 || third.Rows[9] != first.Rows[9] {
		t.Errorf("rows 7 to 9 are %+v", third.Rows[7:10])
	}
	if _, _, err := third.Apply(4, &ring.Change{MembersEpoch: 0, Rows: []ring.RowChange{swap(9)}}); !errors.Is(err, ring.ErrStaleMembers) {
		t.Errorf("a change for another list of members: %v", err)
	}
}

// A target that becomes the replica came into the row as the target: what it was sent is
// still good.
func TestTargetKeepsItsStream(t *testing.T) {
	all := members("a", "b", "c")
	table, _, err := ring.Empty(0).Apply(1, &ring.Change{Members: all, Rows: []ring.RowChange{{Owner: 0, Replica: 1, Target: ring.None}}})
	if err != nil {
		t.Fatal(err)
	}
	for epoch, r := range []ring.RowChange{{From: 1, Owner: 0, Replica: 1, Target: 2}, {From: 2, Owner: 0, Replica: 2, Target: ring.None}} {
		if table, _, err = table.Apply(ring.Epoch(epoch+2), &ring.Change{MembersEpoch: 1, Rows: []ring.RowChange{r}}); err != nil {
			t.Fatal(err)
		}
	}
	if r := table.Rows[0]; r.Since != 1 || r.ReplicaSince != 2 || r.Epoch != 3 {
		t.Errorf("%+v, want an owner since 1 and a replica since 2", r)
	}
}

func TestChangesNoTableCanTake(t *testing.T) {
	all := members("a", "b")
	for want, c := range map[string]ring.Change{
		`"a" comes after "b"`:  {Members: members("b", "a")},
		`"a" comes after "a"`:  {Members: members("a", "a")},
		"unknown state":        {Members: []ring.Member{{ID: "a"}}},
		`has the id "a#1"`:     {Members: members("a#1")},
		"row 1024: partitions": {Members: all, Rows: []ring.RowChange{{Partition: ring.Partitions}}},
		"row 0: partitions":    {Members: all, Rows: []ring.RowChange{{Replica: 1, Target: ring.None}, {Replica: 1, Target: ring.None}}},
		"names member 2 of 2":  {Members: all, Rows: []ring.RowChange{{Owner: 2, Replica: ring.None, Target: ring.None}}},
		"names b twice":        {Members: all, Rows: []ring.RowChange{{Owner: 1, Replica: 1, Target: ring.None}}},
	} {
		if _, _, err := ring.Empty(0).Apply(1, &c); !errtest.Contains(err, want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// a is drained without a change of the list, b gets no further rows, and c does not reach d.
func TestPlansAvoid(t *testing.T) {
	all := members("a", "b", "c", "d", "e")
	first, _ := step(t, ring.Empty(0), all)
	placed := slices.Clone(all)
	placed[0].State = ring.Leaving
	want, avoid := ring.Place(placed), ring.Avoid{Owners: []int16{1}, Copies: []ring.Copy{{From: 2, To: 3}}}
	table := first
	for steps, done := 0, false; !done; steps++ {
		if table, done = carryOut(t, table, table.Next(all, want, avoid)); steps > 100 {
			t.Fatal("rows move without end")
		}
	}
	for p, r := range table.Rows {
		if r.Owner == 0 || r.Replica <= 0 || r.Owner == 1 && first.Rows[p].Owner != 1 || r.Owner == 2 && r.Replica == 3 {
			t.Fatalf("row %d is %+v, and was %+v", p, r, first.Rows[p])
		}
	}
	if !slices.Equal(table.Members, all) {
		t.Errorf("members %v, want %v", table.Members, all)
	}
}

// An owner fills 32 targets at once, however often the leader plans.
func TestFillsAreBounded(t *testing.T) {
	table, _ := step(t, ring.Empty(0), members("a", "b"))
	all := members("a", "b", "c")
	for range 2 {
		if c := table.Next(all, ring.Place(all), ring.Avoid{}).Change; c != nil {
			var err error
			if table, _, err = table.Apply(table.Epoch+1, c); err != nil {
				t.Fatal(err)
			}
		}
		var got [3]int
		for _, r := range table.Rows {
			if r.Target != ring.None {
				got[r.Owner]++
			}
		}
		if want := [3]int{32, 32, 0}; got != want {
			t.Errorf("rows with a target, by owner: %v, want %v", got, want)
		}
	}
}
