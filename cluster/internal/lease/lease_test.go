package lease_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/ring"
)

var timings = event.Defaults()

// at returns a reading of clocks that agree.
func at(d time.Duration) event.Time {
	return event.Time{Mono: int64(d), Wall: int64(time.Hour + d), Now: int64(time.Hour + d)}
}

// A lease begins when the renewal was sent, not when the answer came, and counts only once
// the leader's table is applied.
func TestLeaseOfAHolder(t *testing.T) {
	var h lease.Holder
	good := func(now time.Duration) bool { return h.Lease().Good(at(now), &timings) }
	h.Applied(7)
	first := h.Renew(at(0))
	h.Answered(first, 7)
	if !good(timings.Lease-1) || good(timings.Lease) {
		t.Errorf("the lease does not end %v after the renewal was sent", timings.Lease)
	}
	second := h.Renew(at(time.Second))
	h.Answered(second, 9) // rows may have been taken from this node by entry 9
	if good(timings.Lease) {
		t.Error("an answer counts whose table is not applied")
	}
	if !good(timings.Lease - 1) {
		t.Error("the older lease has gone")
	}
	h.Applied(8)
	if good(timings.Lease) {
		t.Error("an answer counts whose table is not applied")
	}
	h.Applied(9)
	if !good(timings.Lease) || good(timings.Lease+time.Second) {
		t.Error("the newer answer does not count although its table is applied")
	}
	h.Answered(first, 9)
	h.Answered(77, 9)
	if good(timings.Lease + time.Second) {
		t.Error("an answer counts twice, or one that was never asked for")
	}
}

// A machine that was suspended finds its monotonic clock where it was.
func TestLeaseEndsInASuspension(t *testing.T) {
	var h lease.Holder
	h.Answered(h.Renew(at(0)), 0)
	now := at(time.Second)
	now.Wall += int64(time.Minute)
	if h.Lease().Good(now, &timings) {
		t.Error("the lease outlives a minute by the wall clock")
	}
}

// A leader of three voters answers only after another voter has confirmed its term, in a
// round that began after the renewal came.
func TestBookAsksTheVoters(t *testing.T) {
	b := lease.NewBook("n1", &timings)
	voters := []string{"n1", "n2", "n3"}
	b.Lead(at(0), 5, voters)
	n4 := event.Process{ID: "n4", Boot: 1}
	b.Arrived(lease.Renewal{From: n4, Number: 1})
	round, ask := b.Confirm(at(0))
	if !ask || len(b.Answers(at(0))) != 0 {
		t.Fatal("the leader answers without asking another voter")
	}
	b.Arrived(lease.Renewal{From: n4, Number: 2}) // too late for this round
	b.Confirmed("n4", round, 5)                   // no voter
	b.Confirmed("n2", round, 6)                   // knows a newer leader
	b.Confirmed("n2", round-1, 5)                 // of an earlier round
	if len(b.Answers(at(0))) != 0 {
		t.Fatal("the leader answers without confirmation by a majority")
	}
	b.Confirmed("n3", round, 5)
	answers := b.Answers(at(0))
	if len(answers) != 1 || answers[0].Number != 1 {
		t.Fatalf("it answers %+v, want renewal 1", answers)
	}
	next, ask := b.Confirm(at(0))
	if !ask || next == round {
		t.Errorf("round %d after %d: renewal 2 waits for one of its own", next, round)
	}
}

func TestBookAsksVotersWithAnOlderTermAgain(t *testing.T) {
	b := lease.NewBook("n1", &timings)
	b.Lead(at(0), 5, []string{"n1", "n2", "n3"})
	b.Arrived(lease.Renewal{From: event.Process{ID: "n4", Boot: 1}, Number: 1})
	round, _ := b.Confirm(at(0))
	b.Confirmed("n2", round, 4)
	b.Confirmed("n3", round, 6)
	if len(b.Answers(at(0))) != 0 {
		t.Fatal("an older term confirms the leader's")
	}
	if again, voters := b.AskAgain(); again != round || !slices.Equal(voters, []string{"n2"}) {
		t.Errorf("round %d is repeated for %v, want round %d for n2", again, voters, round)
	}
	if _, voters := b.AskAgain(); len(voters) != 0 {
		t.Errorf("%v are asked a third time without a second answer", voters)
	}
}

// A node is lost once Wait has passed since the latest answer and since the election, and
// a leader that stood still begins to wait anew.
func TestBookLosesNodes(t *testing.T) {
	b := lease.NewBook("n1", &timings)
	n2 := event.Process{ID: "n2", Boot: 1}
	answer := func(now time.Duration) int {
		b.Arrived(lease.Renewal{From: n2, Number: 1, Leased: true})
		b.Confirm(at(now))
		return len(b.Answers(at(now)))
	}
	run := func(from, to time.Duration) {
		for now := from; now <= to; now += 50 * time.Millisecond {
			b.Tick(at(now))
		}
	}
	const start = time.Minute
	b.Lead(at(start), 1, []string{"n1"})
	run(start, start+timings.Wait)
	if b.Lost(at(start+timings.Wait), n2) {
		t.Error("lost before a lease of an earlier leader must have ended")
	}
	if answer(start+timings.Wait) != 1 || !b.Renews(at(start+timings.Wait), n2) {
		t.Fatal("its renewal is not answered")
	}
	began := start + timings.Wait
	run(began, began+timings.Wait+50*time.Millisecond)
	if b.Lost(at(began+timings.Wait), n2) || !b.Lost(at(began+timings.Wait+1), n2) {
		t.Errorf("not lost just after %v", timings.Wait)
	}
	if !b.Lost(at(began+timings.Wait+1), event.Process{ID: "n2", Boot: 2}) {
		t.Error("another process of the node counts as this one")
	}
	b.Bar([]event.Process{n2})
	if answer(began+timings.Wait+1) != 0 {
		t.Error("a node gets a lease while its rows are being taken")
	}
	b.Bar(nil)
	stalled := began + timings.Wait + 2*time.Second
	b.Tick(at(stalled))
	if b.Lost(at(stalled+1), n2) {
		t.Error("the node counts as lost for the time in which the leader was paused")
	}
}

// A node that renews and applies nothing gets no lease: rows it owns could never move.
func TestBookRefusesNodesThatAreBehind(t *testing.T) {
	b := lease.NewBook("n1", &timings)
	b.Lead(at(0), 1, []string{"n1"})
	b.Applied(at(0), 10)
	b.Applied(at(time.Second), 11)
	answered := func(now time.Duration, epoch ring.Epoch) bool {
		b.Arrived(lease.Renewal{From: event.Process{ID: "n2", Boot: 1}, Epoch: epoch})
		b.Confirm(at(now))
		return len(b.Answers(at(now))) == 1
	}
	if !answered(timings.Wait, 9) {
		t.Error("refused although it had less than the whole wait to apply entry 10")
	}
	if answered(timings.Wait+1, 9) {
		t.Errorf("answered although entry 10 is %v old", timings.Wait)
	}
	if !answered(timings.Wait+1, 10) {
		t.Error("refused although it has applied entry 10")
	}
	if answered(timings.Wait+2*time.Second, 10) {
		t.Error("answered although entry 11, the newest, is old too")
	}
}

// run ticks a book, and has voter n2 confirm a round for a renewal every 500 ms if confirmed is set.
func run(b *lease.Book, from, to time.Duration, r lease.Renewal, confirmed bool) {
	for now := from; now < to; now += timings.Renew {
		b.Tick(at(now))
		b.Arrived(r)
		round, _ := b.Confirm(at(now))
		if confirmed {
			b.Confirmed("n2", round, 1)
		}
		b.Answers(at(now))
	}
}

func TestBookLosesNoNodeWithoutConfirmations(t *testing.T) {
	b := lease.NewBook("n1", &timings)
	b.Lead(at(0), 1, []string{"n1", "n2", "n3"})
	own, n3 := lease.Renewal{From: event.Process{ID: "n1", Boot: 1}, Leased: true}, event.Process{ID: "n3", Boot: 1}
	const s = time.Second
	run(b, 0, 10*s, own, false)
	if b.Lost(at(10*s), n3) {
		t.Error("lost although no voter confirms the term")
	}
	run(b, 10*s, 15*s, own, true)
	if b.Lost(at(15*s), n3) {
		t.Error("lost before a whole wait with confirmations")
	}
	run(b, 15*s, 16*s, own, true)
	if !b.Lost(at(16*s), n3) {
		t.Error("not lost after 6 s with confirmations")
	}
}

func TestBookFindsNodesThatMissItsAnswers(t *testing.T) {
	b := lease.NewBook("n1", &timings)
	b.Lead(at(0), 1, []string{"n1", "n2", "n3"})
	n3 := event.Process{ID: "n3", Boot: 1}
	const s = time.Second
	for _, tt := range []struct {
		from, to                time.Duration
		leased, confirmed, want bool
	}{
		{0, 5 * s, true, true, false},
		{5 * s, 7 * s, false, true, false},
		{7 * s, 10 * s, false, false, false}, // it gets no answer, which is not its fault
		{10 * s, 12 * s, false, true, false},
		{12 * s, 14 * s, false, true, true},
		{14 * s, 15 * s, true, true, false},
	} {
		run(b, tt.from, tt.to, lease.Renewal{From: n3, Leased: tt.leased}, tt.confirmed)
		if got := b.MissesAnswers(at(tt.to), n3); got != tt.want {
			t.Errorf("after %+v: MissesAnswers = %t", tt, got)
		}
	}
}

// Each stall restarts the wait for a lost lease. A node that stayed barred meanwhile would neither decide nor lose its rows.
func TestBookAnswersABarredNodeAfterAStall(t *testing.T) {
	b := lease.NewBook("n1", &timings)
	b.Lead(at(0), 1, []string{"n1", "n2", "n3"})
	own, n3 := lease.Renewal{From: event.Process{ID: "n1", Boot: 1}, Leased: true}, event.Process{ID: "n3", Boot: 1}
	const s = time.Second
	run(b, 0, 3*s, lease.Renewal{From: n3}, true)
	if !b.MissesAnswers(at(3*s), n3) {
		t.Fatal("a node that never gets a lease is not found")
	}
	for from := 4 * s; from < 60*s; from += 4 * s {
		run(b, from, from+3*s, own, true)
	}
	if b.MissesAnswers(at(59*s), n3) && !b.Lost(at(59*s), n3) {
		t.Error("after a minute of stalls, the node is still barred and not lost")
	}
}
