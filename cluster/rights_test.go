package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/ring"
)

// admit asks members in turns for single hits, and returns how many were admitted. Every answer must be
// degraded for the reason.
func admit(t *testing.T, members []*member, c bucket.Charge, times int, reason bucket.Degraded) (admitted int) {
	t.Helper()
	for i := range times {
		b := decide(members[i%len(members)], aWhile, false, []bucket.Charge{c})
		if b.Items[0].Err != nil || b.Statuses[0].Degraded != reason {
			t.Fatalf("%+v %+v, want reason %d", b.Items[0], b.Statuses[0], reason)
		}
		if b.Items[0].Allowed {
			admitted++
		}
	}
	return admitted
}

func awaitRemaining(t *testing.T, m *member, c bucket.Charge, want int64) {
	t.Helper()
	eventually(t, m.cfg.Self.ID+" has the count", func() error {
		var status bucket.Status
		if m.stores.Own.Base(&status, m.clock.Now(), &c, 0); status.Remaining != want {
			return fmt.Errorf("%d remain, want %d", status.Remaining, want)
		}
		return nil
	})
}

// replicatedKey routes three members by a table, and returns a hit of a key with a limit of 30. The third
// member owns it, and the second is its replica.
func replicatedKey(t *testing.T, members []*member) bucket.Charge {
	t.Helper()
	table := tableOf(1, members, func(int) int { return 2 })
	// The leader would have any other partition handed over, which this log never commits.
	p := slices.IndexFunc(ring.Place(table.Members).Rows[:], func(r ring.Row) bool { return r.Owner == 2 && r.Replica == 1 })
	table.Rows[p].Replica, table.Rows[p].ReplicaSince = 1, 1
	routeBy(t, members, table)
	return hit(keyAt(p, 1), window(30, 1, bucket.FailClosed))
}

// awaitLoans waits until a member is told that so many hits remain.
func awaitLoans(t *testing.T, m *member, c bucket.Charge, remaining int64) {
	t.Helper()
	eventually(t, "the replica holds the rights of both living members", func() error {
		if s := decide(m, aWhile, true, []bucket.Charge{c}).Statuses[0]; s.Remaining != remaining {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
}

// The replica of a dead owner admits the living members' part of what was left, and counts that as the
// next owner.
func TestReplicaActsForADeadOwner(t *testing.T) { bubble.Run(t, testReplicaActsForADeadOwner) }

func testReplicaActsForADeadOwner(t *testing.T) {
	members := startMembers(t, 3)
	c, living := replicatedKey(t, members), members[:2]
	admit(t, members, c, 12, 0)
	awaitRemaining(t, members[1], c, 18)
	members[2].kill()
	awaitLoans(t, members[0], c, 12)
	if got := admit(t, living, c, 20, bucket.Replica); got != 12 {
		t.Errorf("%d admitted, want two thirds of 18", got)
	}
	for _, m := range living {
		m.TableApplied(tableOf(2, members, func(int) int { return 1 }))
	}
	if got := admit(t, living, c, 20, 0); got != 6 {
		t.Errorf("the next owner admitted %d, want the other 6", got)
	}
}

// A replica takes a key that it had no memory for as fresh. It admits the rights of the living members on
// top of what the owner admitted, and no more.
func TestReplicaWithoutMemoryAdmitsWholeRights(t *testing.T) {
	bubble.Run(t, testReplicaWithoutMemoryAdmitsWholeRights)
}

func testReplicaWithoutMemoryAdmitsWholeRights(t *testing.T) {
	members := startMembers(t, 1)
	shared := members[0].cfg.Clock
	members = append(members, startMemberWith(t, "n2", "c1", shared, 0), startMember(t, "n3", "c1", shared))
	c := replicatedKey(t, members)
	if got := admit(t, members, c, 35, 0); got != 30 {
		t.Fatalf("the owner admitted %d, want 30", got)
	}
	eventually(t, "the replica has refused the copy", poll.True(func() bool {
		return members[2].metric(t, "weir_replication_refused_total", "copy") > 0
	}))
	members[2].kill()
	awaitLoans(t, members[0], c, 20)
	if got := admit(t, members[:2], c, 30, bucket.Replica); got != 20 {
		t.Errorf("%d admitted, want two thirds of 30", got)
	}
}

// Hits that a node admitted on its own right travel to the next owner.
func TestOwnRightIsHealed(t *testing.T) { bubble.Run(t, testOwnRightIsHealed) }

func testOwnRightIsHealed(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(int) int { return 2 }))
	awaitRights(t, members...)
	members[2].kill()
	c := hit(keyAt(1, 1), window(30, 1, bucket.FailLocal))
	admit(t, members[:1], c, 4, bucket.OwnRight)
	for _, m := range members[:2] {
		m.TableApplied(tableOf(2, members, func(int) int { return 1 }))
	}
	awaitRemaining(t, members[1], c, 30/2-4) // the partition is cold
}

// Hits that another node asked for wait for their cancel, but not until their node has stopped.
func TestHitsOnRightsAreDeliveredBeforeClose(t *testing.T) {
	bubble.Run(t, testHitsOnRightsAreDeliveredBeforeClose)
}

func testHitsOnRightsAreDeliveredBeforeClose(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	awaitRights(t, members...)
	s, c := connectSender(t, members[1]), hit(keyAt(1, 1), window(10, 1, bucket.FailLocal))
	h := s.header(1)
	h.Hop = aWhile
	s.enc.Begin()
	s.enc.Add(wire.Ask{Kind: wire.Take, Via: wire.OnRights}, 0, []bucket.Charge{c}, nil)
	if err := s.stream.Send(s.enc.Append(nil, &h)); err != nil {
		t.Fatal(err)
	}
	if _, outcomes, allowed := s.next(); allowed != 1 {
		t.Fatalf("outcomes %v, want the hit admitted on rights", outcomes)
	}
	members[1].stopped = true
	if err := errors.Join(members[1].Close(t.Context()), members[1].listener.Close()); err != nil {
		t.Fatal(err)
	}
	awaitRemaining(t, members[0], c, 9)
}

// A member passes an item on to the owner, and the cancel of it too.
func TestPassOnAndCancel(t *testing.T) { bubble.Run(t, testPassOnAndCancel) }

func testPassOnAndCancel(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	s, c := connectSender(t, members[0]), hit(keyAt(1, 1), window(10, 1, bucket.FailLocal))
	for i, ask := range []wire.Ask{{Kind: wire.Take, Via: wire.PassOn}, {Kind: wire.Cancel, Via: wire.PassOn, Cancels: wire.Ref{Frame: 1}}} {
		h := s.header(wire.Number(i + 1))
		h.Hop = aWhile
		s.enc.Begin()
		s.enc.Add(ask, 0, []bucket.Charge{c}, nil)
		if err := s.stream.Send(s.enc.Append(nil, &h)); err != nil {
			t.Fatal(err)
		}
		s.next() // the first part is empty
		if _, outcomes, _ := s.next(); outcomes[0] != wire.Decided || remaining(members[1], c) != int64(9+i) {
			t.Errorf("%+v: outcomes %v, and %d remain at the owner, want %d", ask, outcomes, remaining(members[1], c), 9+i)
		}
	}
}

// A local check does not count as the owner's if the lease ends while it is decided.
func TestLeaseIsReadAgain(t *testing.T) { bubble.Run(t, testLeaseIsReadAgain) }

func testLeaseIsReadAgain(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	owner := members[1]
	owner.readings.beforeNext(func() { // Decide reads it between its two readings of the lease
		members[0].kill()
		eventually(t, "the lease has ended", poll.True(func() bool { return owner.control.Tenure() == 0 }))
	})
	if got := decide(owner, time.Hour, false, []bucket.Charge{hit(keyAt(1, 1), window(10, 1, bucket.FailLocal))}).Statuses[0]; got.Degraded == 0 {
		t.Errorf("%+v, want it degraded", got)
	}
}

func TestCancelsWithoutEffectAreCounted(t *testing.T) {
	bubble.Run(t, testCancelsWithoutEffectAreCounted)
}

func testCancelsWithoutEffectAreCounted(t *testing.T) {
	members := startMembers(t, 1)
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	s, c := connectSender(t, members[0]), hit(keyAt(1, 1), window(10, 1, bucket.FailLocal))
	take, cancel := wire.Ask{Kind: wire.Take}, func(frame wire.Number) wire.Ask {
		return wire.Ask{Kind: wire.Cancel, Cancels: wire.Ref{Frame: frame}}
	}
	for i, step := range []struct {
		ask                wire.Ask
		remaining, ignored int64
	}{
		{take, 9, 0}, {take, 8, 0},
		{cancel(2), 9, 0},
		{cancel(2), 9, 1}, // repeated
		{cancel(1), 9, 2}, // of a frame that the sender was done with
	} {
		h := s.header(wire.Number(i + 1))
		h.Hop, h.Done = aWhile, min(h.Number-1, 1)
		s.enc.Begin()
		s.enc.Add(step.ask, 0, []bucket.Charge{c}, nil)
		if err := s.stream.Send(s.enc.Append(nil, &h)); err != nil {
			t.Fatal(err)
		}
		s.next()
		if left, ignored := remaining(members[0], c), members[0].metric(t, "weir_cancels_ignored_total", ""); left != step.remaining || int64(ignored) != step.ignored {
			t.Errorf("frame %d: %d remain and %v are ignored, want %+v", h.Number, left, ignored, step)
		}
	}
}
