package cluster

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestAResumedNodeGivesNoPermitToAnAbandonedCheck(t *testing.T) {
	bubble.Run(t, testAResumedNodeGivesNoPermitToAnAbandonedCheck)
}

func testAResumedNodeGivesNoPermitToAnAbandonedCheck(t *testing.T) {
	var resumes atomic.Int64
	stands := func(c *Config) {
		c.Overloaded = func() bool { // each tick calls it
			time.Sleep(time.Until(time.Unix(0, resumes.Load())))
			return false
		}
	}
	self := &peer.Identity{Process: event.Process{ID: "n3", Boot: 1}, ClusterID: func() string { return "c1" }}
	members := append(startMembers(t, 2), startMemberAs(t, self, clock.NewSystem(), 16<<20, stands))
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.Concurrency, Count: 9, TTL: time.Hour}, Version: 1}
	take := func(id uint64) error {
		return decide(members[2], time.Second, false, []bucket.Charge{{Hash: keyAt(0, 1), Rule: rule, Hits: 1, CheckID: id}}).Items[0].Err
	}
	if err := take(1); err != nil {
		t.Errorf("before the suspension: %v", err)
	}
	resumes.Store(time.Now().Add(2 * time.Second).UnixNano())
	time.Sleep(2*time.Second + 200*time.Millisecond)
	if err := take(2); !errors.Is(err, charge.ErrResumed) {
		t.Errorf("just after it: %v, want %v", err, charge.ErrResumed)
	}
	if err := take(0); err != nil {
		t.Errorf("a check that nobody repeats: %v", err)
	}
	time.Sleep(time.Second)
	if err := take(3); err != nil {
		t.Errorf("a second later: %v", err)
	}
}
