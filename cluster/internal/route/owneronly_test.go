package route

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

func TestOwnerOnlyIgnoresTheFailMode(t *testing.T) {
	rule := &bucket.Rule{
		Limit: bucket.Limit{Algorithm: bucket.TokenBucket, Count: 1, Period: time.Second, Burst: 2}, FailMode: bucket.FailOpen,
	}
	for _, ownerOnly := range []bool{false, true} {
		r := &request{charges: []bucket.Charge{{Rule: rule, Hits: 1, OwnerOnly: ownerOnly}}, statuses: make([]bucket.Status, 1), failing: true}
		new(Stores).chargeRights(&Moment{}, r, 0, true)
		if r.statuses[0].Allowed == ownerOnly {
			t.Errorf("OwnerOnly %v: got %+v", ownerOnly, r.statuses[0])
		}
	}
}
