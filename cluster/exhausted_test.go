package cluster

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/bubble"
)

func openQuota(count int64) *bucket.Rule {
	l := bucket.Limit{Algorithm: bucket.FixedWindow, Count: count, Period: time.Hour}
	return &bucket.Rule{Limit: l, Version: 1, PartitionMode: bucket.PartitionOpen, FailMode: bucket.FailLocal}
}

func TestAResetAtAnotherNodeEndsExhaustion(t *testing.T) {
	bubble.Run(t, testAResetAtAnotherNodeEndsExhaustion)
}

func testAResetAtAnotherNodeEndsExhaustion(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(int) int { return 2 }))
	awaitRights(t, members...)
	rule := openQuota(1)
	reset, other := []bucket.Charge{hit(keyAt(0, 1), rule)}, []bucket.Charge{hit(keyAt(0, 2), rule)}
	for range 2 {
		decide(members[0], time.Second, false, reset, other)
	}
	if err := members[1].Reset(t.Context(), reset); err != nil {
		t.Fatal(err)
	}
	members[2].kill()
	awaitSilence(t, members[0], members[2].cfg.Self.ID)
	b := decide(members[0], time.Second, false, reset, other)
	if !b.Items[0].Allowed || b.Items[1].Allowed {
		t.Errorf("without the owner, the reset key is allowed: %v, and the other: %v; want true and false",
			b.Items[0].Allowed, b.Items[1].Allowed)
	}
}
