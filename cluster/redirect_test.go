package cluster

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/ring"
)

// A table that does not come is waited for once, not once for every item: those behind
// still have time to be decided.
func TestLateTableIsWaitedForOnce(t *testing.T) { bubble.Run(t, testLateTableIsWaitedForOnce) }

func testLateTableIsWaitedForOnce(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	newer := tableOf(2, members, func(p int) int { return 2 * (p % 2) }) // even rows go to n1, which asks
	members[1].TableApplied(newer)
	members[2].TableApplied(newer)
	rule := window(9, 1, bucket.FailLocal)
	var items [][]bucket.Charge
	for i := range 20 {
		items = append(items, []bucket.Charge{hit(keyAt(2*i, 1), rule)})
	}
	items = append(items, []bucket.Charge{hit(keyAt(1, 1), rule)})
	b := decide(members[0], time.Second, false, items...)
	for i := range b.Items {
		if err := b.Items[i].Err; err != nil {
			t.Errorf("item %d: %v", i, err)
		}
	}
	if s := &b.Statuses[20]; s.Degraded != 0 {
		t.Errorf("the item that n3 owns: %+v, want n3's answer", s)
	}
}

// Charges of one item whose partitions went to different nodes, one of them to none: that one is
// not decided.
func TestRedirectToRowWithoutOwner(t *testing.T) { bubble.Run(t, testRedirectToRowWithoutOwner) }

func testRedirectToRowWithoutOwner(t *testing.T) {
	members := startMembersWithoutHandIn(t, 3)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	newer := tableOf(2, members, func(int) int { return 2 })
	newer.Rows[1].Owner = ring.None
	for _, m := range members[1:] {
		m.TableApplied(newer)
	}
	go members[0].TableApplied(newer)
	rule := window(9, 1, bucket.FailClosed)
	b := decide(members[0], aWhile, false, []bucket.Charge{hit(keyAt(0, 1), rule), hit(keyAt(1, 1), rule)})
	if b.Items[0].Err != nil || b.Items[0].Allowed || b.Statuses[1].Degraded != bucket.Closed {
		t.Errorf("%+v %+v, want it denied: a row has no owner", b.Items[0], b.Statuses)
	}
	// Its buckets were lost with the row's last owner: a key starts with half of its limit.
	if got := remaining(members[2], hit(keyAt(0, 1), rule)); got != 4 {
		t.Errorf("%d remain at the other's owner, want 4", got)
	}
}

// An owner that lost its row and has it again, by a table that it has not applied yet, is
// asked once more by that table.
func TestRedirectToTheOneThatWasAsked(t *testing.T) { bubble.Run(t, testRedirectToTheOneThatWasAsked) }

func testRedirectToTheOneThatWasAsked(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	members[1].TableApplied(tableOf(2, members, func(int) int { return 2 }))
	const delay = 2 * time.Millisecond
	bubble.Network().Add(memnet.Fault{Port: members[1].port(), Delay: delay})
	newest := tableOf(3, members, func(int) int { return 1 })
	onItsWay := time.AfterFunc(delay/2, func() { members[0].TableApplied(newest) })
	defer onItsWay.Stop()
	soon := time.AfterFunc(route.CatchUpTime/4, func() { members[1].TableApplied(newest) })
	defer soon.Stop()
	b := decide(members[0], aWhile, false, []bucket.Charge{hit(keyAt(1, 1), window(9, 1, bucket.FailLocal))})
	wantDecided(t, b)
	if !b.Items[0].Allowed {
		t.Errorf("%+v, want it allowed by its owner", b.Items[0])
	}
}

// Permits that a node gave on its own right go back to it, whether or not their owner
// answers.
func TestReleaseOfOwnRight(t *testing.T) { bubble.Run(t, testReleaseOfOwnRight) }

func testReleaseOfOwnRight(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	permits := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.Concurrency, Count: 2, TTL: time.Hour}, Hash: bucket.Hash{Hi: 1}, Version: 1, FailMode: bucket.FailLocal}
	awaitRights(t, members...)
	members[1].kill()
	awaitSilence(t, members[0], "n2")
	b := decide(members[0], aWhile, false, []bucket.Charge{hit(keyAt(1, 1), permits)})
	if !b.Items[0].Allowed || b.Statuses[0].Degraded != bucket.OwnRight {
		t.Fatalf("%+v %+v, want a permit on the own right", b.Items[0], b.Statuses[0])
	}
	n, err := members[0].Release(t.Context(), []charge.Permit{{Hash: keyAt(1, 1), Limit: permits.Hash, Receipt: b.Statuses[0].Receipt}})
	if n != 1 || err != nil {
		t.Errorf("released %d, %v, want 1", n, err)
	}
}

// A hit that was taken on another member's right is given back if the owner of the item's
// other charge refuses.
func TestRefundOnAnotherMembersRight(t *testing.T) { bubble.Run(t, testRefundOnAnotherMembersRight) }

func testRefundOnAnotherMembersRight(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(p int) int { return 2 - p%2 })) // even rows n3, odd rows n2
	awaitRights(t, members...)
	members[2].kill()
	awaitSilence(t, members[0], "n3")
	key := keyAt(0, 1)
	for ring.RightFirst(3, key.Hi) != 1 {
		key = keyAt(0, int(key.Hi)+1)
	}
	scarce, shut := window(1, 1, bucket.FailLocal), window(0, 2, bucket.FailLocal)
	if b := decide(members[0], aWhile, false, []bucket.Charge{hit(key, scarce), hit(keyAt(1, 1), shut)}); b.Items[0].Err != nil || b.Items[0].Allowed {
		t.Fatalf("%+v, want it refused by n2", b.Items[0])
	}
	if b := decide(members[0], aWhile, false, []bucket.Charge{hit(key, scarce)}); b.Items[0].Err != nil || !b.Items[0].Allowed {
		t.Errorf("%+v %+v: the refusal before consumed the right", b.Items[0], b.Statuses[0])
	}
}
