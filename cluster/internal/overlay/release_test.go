package overlay_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
)

func TestReleaseReachesTheOwnerBeforeItsPermit(t *testing.T) {
	r, owner, o := ruleOf(bucket.Concurrency, 10, time.Hour), newStore(), overlay.New(newStore(), 1<<20)
	released, renewed := onRight(o, noon, hits(r, 1), 10), onRight(o, noon, hits(r, 2), 10)
	onRight(o, noon, hits(r, 4), 10)
	owner.Release(noon, hits(r, 0), released.Receipt)
	owner.Release(noon, &bucket.Charge{Rule: r, Intent: bucket.Renew}, renewed.Receipt)
	deliver(t, o, owner, noon)
	wantRemaining(t, "after the delivery", take(owner, noon, hits(r, 0)), 4)
}
