package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
)

// estimateHit has a member admit one hit of an eventual limit without its owner.
func estimateHit(t *testing.T, m *member, c bucket.Charge) {
	t.Helper()
	c.Eventual = true
	b := &charge.Batch{Items: []charge.Item{{End: 1, MayEstimate: true}}, Charges: []bucket.Charge{c}, Statuses: make([]bucket.Status, 1)}
	m.Decide(t.Context(), b)
	if !b.Items[0].Estimated {
		t.Fatalf("got %+v, want an estimate", b.Items[0])
	}
}

func hitsAt(owner *member, c bucket.Charge) int64 {
	statuses := make([]bucket.Status, 1)
	owner.cfg.Store.Peek(owner.clock.Now(), []bucket.Charge{c}, statuses)
	return statuses[0].Limit - statuses[0].Remaining
}

func TestASlowOwnerDelaysNoOtherReport(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		members := startMembers(t, 3)
		routeBy(t, members, tableOf(1, members, func(p int) int { return p % 3 }))
		awaitRights(t, members...)
		rule := window(1000, 1, bucket.FailLocal)
		ofSlow, ofQuick := hit(keyAt(1, 1), rule), hit(keyAt(2, 1), rule)
		defer members[1].hang()()
		for round := range int64(2) {
			estimateHit(t, members[0], ofSlow)
			estimateHit(t, members[0], ofQuick)
			time.Sleep(10 * time.Millisecond)
			if got := hitsAt(members[2], ofQuick); got != round+1 {
				t.Errorf("after 10 ms the owner has %d hits, want %d", got, round+1)
			}
		}
		if got := members[0].metric(t, "weir_checks_estimated_total", ""); got != 4 {
			t.Errorf("the metric counts %v checks, want 4", got)
		}
	})
}

func TestCloseWaitsForReportsOfEstimatedHits(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		members := startMembers(t, 2)
		routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
		awaitRights(t, members...)
		key := hit(keyAt(1, 1), window(1000, 1, bucket.FailLocal))
		bubble.Network().Add(memnet.Fault{Port: members[1].port(), Delay: 50 * time.Millisecond})
		estimateHit(t, members[0], key)
		ctx, cancel := context.WithTimeout(t.Context(), aWhile)
		defer cancel()
		if err := members[0].Close(ctx); err != nil {
			t.Fatal(err)
		}
		if got := hitsAt(members[1], key); got != 1 {
			t.Errorf("the owner has %d hits, want 1", got)
		}
	})
}

func TestChecksGoToTheOwnerWhileReportsAreBehind(t *testing.T) {
	const maxReports, reportDelay, backlogPause = 8192, 8 * time.Millisecond, time.Second // as in package forward
	bubble.Run(t, func(t *testing.T) {
		members := startMembers(t, 2)
		routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
		awaitRights(t, members...)
		rule := window(1000, 1, bucket.FailLocal)
		bubble.Network().Add(memnet.Fault{Port: members[1].port(), Delay: 20 * time.Millisecond})
		keyOf := func(i int) bucket.Charge { return hit(bucket.Hash{Hi: uint64(i), Lo: 1}, rule) }
		for i := range maxReports + 1 {
			estimateHit(t, members[0], keyOf(i))
		}
		time.Sleep(reportDelay + time.Millisecond)
		if !members[0].Overloaded() {
			t.Error("the node does not count as overloaded")
		}
		c := keyOf(0)
		c.Eventual = true
		b := &charge.Batch{Items: []charge.Item{{End: 1, MayEstimate: true}}, Charges: []bucket.Charge{c}, Statuses: make([]bucket.Status, 1)}
		members[0].Decide(t.Context(), b)
		if it := b.Items[0]; it.Estimated || !it.Allowed {
			t.Errorf("got %+v, want the owner's verdict", it)
		}
		time.Sleep(2 * backlogPause)
		estimateHit(t, members[0], keyOf(1))
		if first, last := hitsAt(members[1], keyOf(0)), hitsAt(members[1], keyOf(maxReports)); first != 2 || last != 1 {
			t.Errorf("the owner has %d and %d hits, want 2 and 1", first, last)
		}
	})
}
