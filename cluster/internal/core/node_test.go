package core

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/heal"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/ring"
)

var (
	nodeA, nodeB, nodeC = event.Process{ID: "a", Boot: 1}, event.Process{ID: "b", Boot: 1}, event.Process{ID: "c", Boot: 1}
	ledByB              = Leadership{Term: 1, Leader: "b", Voters: []string{"a", "b", "c"}}
)

// afterRenewal returns a time after the first renewal of the node that newOwner returns.
func afterRenewal(d time.Duration) event.Time { return event.Time{Mono: int64(time.Second + d)} }

// newOwner returns node a, which owns partition 0 with b as its replica in sync, and has sent one renewal.
func newOwner() *Node {
	store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	n := New(nodeA, event.Defaults(), store, overlay.New(store, 1<<20))
	table := ring.Empty(1)
	table.Members = []ring.Member{{ID: "a", Boot: 1, State: ring.Up}, {ID: "b", Boot: 1, State: ring.Up}}
	table.Rows[0] = ring.Row{Owner: 0, Replica: 1, Target: ring.None}
	n.Step(event.Time{}, Table{table})
	for _, s := range n.rows.Flushes(afterRenewal(0)) {
		n.rows.Acked(afterRenewal(0), nodeB, &replication.Ack{Session: s.Flush.Session, Number: s.Flush.Number})
	}
	n.Step(afterRenewal(0), ledByB)
	return n
}

func TestEarlyDemotion(t *testing.T) {
	for _, tt := range []struct {
		age    time.Duration
		alive  []event.Process
		leased bool
	}{
		{999 * time.Millisecond, nil, true},
		{time.Second, nil, false},
		{time.Second, []event.Process{{ID: "d"}, {ID: "e"}}, false}, // they have no vote
		{3 * time.Second, []event.Process{nodeC}, true},             // only the leader is gone
		{4 * time.Second, []event.Process{nodeC}, false},
	} {
		n, now := newOwner(), afterRenewal(tt.age)
		n.Step(afterRenewal(0), Received{nodeB, &Renewed{Number: 1}})
		n.Step(now, Tick{Raft: ledByB, Alive: tt.alive})
		if got := n.Published(now).Lease.Good(now, &n.t); got != tt.leased {
			t.Errorf("%v after the renewal, hearing %v: leased %v, want %v", tt.age, tt.alive, got, tt.leased)
		}
	}
}

func TestTenureEndsWithABreakOfTheLease(t *testing.T) {
	for renewed, want := range map[time.Duration]lease.Tenure{time.Second: 1, time.Minute: 2} {
		n, now := newOwner(), afterRenewal(renewed)
		n.Step(afterRenewal(0), Received{nodeB, &Renewed{Number: 1}})
		n.Step(now, Tick{Raft: ledByB, Alive: []event.Process{nodeB}})
		n.Step(now, Received{nodeB, &Renewed{Number: 3}}) // the second told of the first lease
		if got := n.Published(now); got.Tenure != want || !got.Lease.Good(now, &n.t) {
			t.Errorf("renewed after %v: %+v, want a lease of tenure %d", renewed, got, want)
		}
	}
}

func TestLateAnswerStartsNoHandOver(t *testing.T) {
	for age, want := range map[time.Duration]int{699 * time.Millisecond: 1, 700 * time.Millisecond: 0} {
		n := newOwner()
		n.Step(afterRenewal(age), Received{nodeB, &Renewed{Number: 1, HandOver: []replication.RowAt{{Partition: 0}}}})
		if got := n.Rows().Stopped(); got != want {
			t.Errorf("answer after %v: %d rows are stopped, want %d", age, got, want)
		}
	}
}

// plans reports whether effects propose a plan.
func plans(effects []Effect) bool {
	return slices.ContainsFunc(effects, func(e Effect) bool { p, ok := e.(Propose); return ok && p.Plan })
}

// newLeader returns the node of newOwner as the only voter, right after its first plan.
func newLeader(t *testing.T) *Node {
	t.Helper()
	n := newOwner()
	if !plans(n.Step(afterRenewal(0), Leadership{Term: 2, Leader: "a", Leading: true, Voters: []string{"a"}})) {
		t.Fatal("the leader has no plan for rows without an owner")
	}
	n.Step(afterRenewal(0), Committed{Epoch: 1})
	return n
}

func TestLeaderThatStopsPlansNothing(t *testing.T) {
	for _, stops := range []bool{false, true} {
		n := newLeader(t)
		if stops {
			n.Step(afterRenewal(0), Stopping{})
		}
		if got := plans(n.Step(afterRenewal(planEvery), Mark{ID: "b", Leaving: true})); got == stops {
			t.Errorf("it stops: %t, it plans: %t", stops, got)
		}
	}
}

func TestPlansOfRowsArePaced(t *testing.T) {
	for _, tt := range []struct {
		after time.Duration
		event Event
		want  bool
	}{
		{planEvery - 1, Mark{ID: "b"}, false},
		{planEvery, Mark{ID: "b"}, true},
		{0, Mark{ID: "b", Leaving: true}, true}, // the list of members does not wait
	} {
		n := newLeader(t)
		if got := plans(n.Step(afterRenewal(tt.after), tt.event)); got != tt.want {
			t.Errorf("%+v, %v after a plan: another plan %t, want %t", tt.event, tt.after, got, tt.want)
		}
	}
}

// A suspended machine finds by its wall clock alone how old its lease is. That clock may be set back later.
func TestWallClockSetBackRevivesNoLease(t *testing.T) {
	for _, answered := range []string{"before the suspension", "after it"} {
		n, answer := newOwner(), Received{nodeB, &Renewed{Number: 1}}
		if answered == "before the suspension" {
			n.Step(afterRenewal(0), answer)
		}
		woken := afterRenewal(0)
		woken.Wall += int64(3 * time.Second)
		n.Step(woken, Tick{Raft: ledByB, Alive: []event.Process{nodeC}})
		n.Step(afterRenewal(0), answer)
		for after, want := range map[time.Duration]bool{time.Second - 1: true, time.Second: false} {
			if now := afterRenewal(after); n.Lease(now).Good(now, &n.t) != want {
				t.Errorf("answered %s: %v after a suspension of 3 s, the lease is good: %t", answered, after, !want)
			}
		}
	}
}

func TestRepeatedNotesAreCounted(t *testing.T) {
	for _, m := range []Message{
		&shares.Borrow{Round: 1},
		&heal.Delivery{Chunks: []*bucket.Chunk{{Number: 1}}},
		&heal.Delivered{Results: []heal.Result{{Number: 1}}},
	} {
		n := newOwner()
		n.Step(afterRenewal(0), Received{nodeB, &Renewed{Number: 1}})
		n.Step(afterRenewal(0), Received{nodeB, m})
		before := n.Ignored()
		if n.Step(afterRenewal(0), Received{nodeB, m}); n.Ignored() != before+1 {
			t.Errorf("a repeated %T is counted %d times, want once", m, n.Ignored()-before)
		}
	}
}

// The replicas of this leader acknowledge nothing, so it cannot hand its rows over.
func TestGrayLeaderFencesItself(t *testing.T) {
	store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	n := New(nodeA, event.Defaults(), store, overlay.New(store, 1<<20))
	members := []ring.Member{{ID: "a", Boot: 1, State: ring.Up}, {ID: "b", Boot: 1, State: ring.Up}, {ID: "c", Boot: 1, State: ring.Up}}
	tick := Tick{Alive: []event.Process{nodeB, nodeC}, Raft: Leadership{Term: 1, Leader: "a", Leading: true, Voters: []string{"a"}}, Candidates: Candidates{List: members}}
	now, table := afterRenewal(0), ring.Empty(0)
	var step func(Event)
	step = func(ev Event) {
		for _, e := range n.Step(now, ev) {
			if p, ok := e.(Propose); ok {
				next, _, err := table.Apply(table.Epoch+1, p.Change)
				if err != nil {
					t.Fatal(err)
				}
				table = next
				step(Table{table})
				step(Committed{Epoch: table.Epoch})
			}
		}
	}
	renew := Renew{Leased: true, Slow: []event.Process{nodeA}}
	for _, tt := range []struct {
		after        time.Duration
		leased, owns bool
	}{
		{12 * time.Second, true, true},          // gray after 3 s, and asked to hand over
		{17500 * time.Millisecond, false, true}, // not renewed from 13 s on
		{20 * time.Second, true, false},
	} {
		for ; now.Mono < afterRenewal(tt.after).Mono; now.Mono += int64(100 * time.Millisecond) {
			step(tick)
			renew.Number, renew.Epoch = renew.Number+1, table.Epoch
			step(Received{nodeB, &renew})
			step(Received{nodeC, &renew})
		}
		if leased, owned := n.Lease(now).Good(now, &n.t), table.Owned("a"); leased != tt.leased || owned > 0 != tt.owns || n.Deposed() > 0 {
			t.Errorf("after %v: leased %t, %d rows, %d lost in spite of a lease, want %+v", tt.after, leased, owned, n.Deposed(), tt)
		}
	}
}

// The first round of a term may reach a voter before the news of the election does.
func TestVoterWithAnOlderTermIsAskedAgain(t *testing.T) {
	asked := func(effects []Effect) (voters []string, round lease.Round) {
		for _, e := range effects {
			if s, ok := e.(Send); ok {
				if c, ok := s.Message.(*Confirm); ok {
					voters, round = append(voters, s.To.ID), c.Round
				}
			}
		}
		return voters, round
	}
	n, tick := newOwner(), Tick{Raft: Leadership{Term: 2, Leader: "a", Leading: true, Voters: ledByB.Voters}}
	_, round := asked(n.Step(afterRenewal(0), tick))
	n.Step(afterRenewal(0), Received{nodeB, &Confirmed{Round: round, Term: 1}})
	now := afterRenewal(50 * time.Millisecond)
	if voters, again := asked(n.Step(now, tick)); !slices.Equal(voters, []string{"b"}) || again != round {
		t.Fatalf("the next tick asks %v in round %d, want b in round %d", voters, again, round)
	}
	if n.Step(now, Received{nodeB, &Confirmed{Round: round, Term: 2}}); !n.Lease(now).Good(now, &n.t) {
		t.Error("the leader has no lease after the second answer")
	}
}
