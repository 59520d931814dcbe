package cluster

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/ring"
)

// A shadow that cannot be decided is reported as such, and changes no verdict.
func TestShadowThatFailsDeniesNothing(t *testing.T) { bubble.Run(t, testShadowThatFailsDeniesNothing) }

func testShadowThatFailsDeniesNothing(t *testing.T) {
	members := startMembers(t, 2)
	withFullQueue(t, members, func(p int) int { return p % 3 })
	enforce, shadow := hit(keyAt(1, 1), window(9, 1, bucket.FailLocal)), hit(keyAt(2, 1), window(9, 2, bucket.FailLocal))
	shadow.Shadow = true
	for round := range int64(2) {
		b := decide(members[0], time.Second, false, []bucket.Charge{enforce, shadow})
		if it := &b.Items[0]; it.Err != nil || !it.Allowed || b.Statuses[0].Remaining != 8-round || b.Statuses[0].Degraded != 0 {
			t.Errorf("round %d: %+v %+v, want it allowed by its owner", round, it, b.Statuses[0])
		}
		if s := &b.Statuses[1]; s.Allowed || s.Degraded != bucket.Closed {
			t.Errorf("round %d: the shadow says %+v", round, s)
		}
	}
}

// A member that has a right for the enforcing charge decides, even if it has none for the shadow charge.
func TestShadowWithoutRightDeniesNothing(t *testing.T) {
	bubble.Run(t, testShadowWithoutRightDeniesNothing)
}

func testShadowWithoutRightDeniesNothing(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(int) int { return 2 }))
	awaitRights(t, members...)
	members[2].kill()
	awaitSilence(t, members[0], "n3")
	members[1].kill() // no other node can be asked
	awaitSilence(t, members[0], "n2")
	for k := range 6 {
		key := keyAt(1, k)
		enforce, shadow := hit(key, window(30, 1, bucket.FailLocal)), hit(key, window(1, 2, bucket.FailLocal))
		shadow.Shadow = true
		b := decide(members[0], aWhile, false, []bucket.Charge{enforce, shadow})
		if it := &b.Items[0]; it.Err != nil || !it.Allowed || b.Statuses[0].Degraded != bucket.OwnRight || b.Statuses[0].Remaining != 9 {
			t.Errorf("key %d: %+v %+v, want it allowed on the own right", k, it, b.Statuses[0])
		}
		if want := ring.Right(3, 0, key.Hi, 1) == 1; b.Statuses[1].Allowed != want {
			t.Errorf("key %d: the shadow is allowed %t, want %t", k, b.Statuses[1].Allowed, want)
		}
	}
}

// An open circuit breaker lets one item through as a trial. The search for a member with
// a right does not use that trial up: the item that is sent does.
func TestRightOfAMemberWhoseBreakerIsOpen(t *testing.T) {
	bubble.Run(t, testRightOfAMemberWhoseBreakerIsOpen)
}

func testRightOfAMemberWhoseBreakerIsOpen(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(int) int { return 2 }))
	awaitRights(t, members...)
	members[2].kill()
	awaitSilence(t, members[0], "n3")
	key := keyAt(1, 1)
	for ring.RightFirst(3, key.Hi) != 1 {
		key = keyAt(1, int(key.Hi)+1)
	}
	other := members[0].peer("n2")
	other.Note(0, exchange.BreakerRow)
	eventually(t, "the open breaker lets an item try", func() error {
		if !other.MayReach() {
			return errNoLog
		}
		return nil
	})
	b := decide(members[0], aWhile, false, []bucket.Charge{hit(key, window(1, 1, bucket.FailLocal))})
	if it := &b.Items[0]; it.Err != nil || !it.Allowed || b.Statuses[0].Degraded != bucket.OwnRight {
		t.Errorf("%+v %+v, want it allowed on the other's right", it, b.Statuses[0])
	}
	if other.BreakerOpen() {
		t.Error("the answer did not close the breaker")
	}
}
