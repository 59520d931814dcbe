package overlay_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
)

// A replica admits 40 of 100 hits in one outage, and gets them back in its copy. It has 60 left in the next outage.
func TestDeliveredHitsOfAnOpenLimitCountOnce(t *testing.T) {
	for _, a := range algorithms {
		r, copied := ruleOf(a, 100, time.Hour), newStore()
		r.PartitionMode = bucket.PartitionOpen
		o := overlay.New(copied, 1<<20)
		onRight(o, noon, hits(r, 40), 100)
		deliver(t, o, copied, noon)
		wantRemaining(t, a.String(), onRight(o, noon, hits(r, 1), 100), 59)
	}
}

func TestAnOpenLimitIsNotGivenAgainAfterADelivery(t *testing.T) {
	each(t, func(t *testing.T, r *bucket.Rule, owner *bucket.Store, o *overlay.Overlay) {
		r.PartitionMode = bucket.PartitionOpen
		onRight(o, noon, hits(r, 100), 100)
		deliver(t, o, owner, noon)
		if got := onRight(o, noon, hits(r, 1), 100); got.Allowed {
			t.Errorf("a node without a copy admitted more than the limit: %+v", got)
		}
	})
}

// A caller keeps 10 of a burst of 100 in use for a long outage. An exact bucket has 90 left at its end.
func TestAWholeRightDeliversOnlyItsBacklog(t *testing.T) {
	r, owner, now := ruleOf(bucket.TokenBucket, 100, 100*time.Second), newStore(), noon
	o := overlay.New(newStore(), 1<<20)
	onRight(o, now, hits(r, 10), 100)
	for range 200 {
		now += int64(time.Second)
		onRight(o, now, hits(r, 1), 100)
	}
	deliver(t, o, owner, now)
	wantRemaining(t, "at the owner", take(owner, now, hits(r, 0)), 90)
}
