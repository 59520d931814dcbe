package shortcut

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

// A repeated "the guarantee has room" would let a whole flood ask for the reserve of a cap.
func TestRoomOfAGuaranteeIsNotRepeated(t *testing.T) {
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.TokenBucket, Count: 1, Period: time.Second, Burst: 2}}
	charges := []bucket.Charge{{Rule: rule, Hits: 1}, {Rule: rule, Hits: 1, Leave: 50}}
	fits, refuses := bucket.Status{Allowed: true}, bucket.Status{RetryAfter: time.Second}
	for _, c := range []struct {
		statuses []bucket.Status
		repeated bool
	}{
		{[]bucket.Status{fits, refuses}, false},
		{[]bucket.Status{refuses, fits}, true},
		{[]bucket.Status{refuses, refuses}, true},
	} {
		if holds := denialHolds(0, charges, c.statuses); (holds > 0) != c.repeated {
			t.Errorf("%+v holds for %v", c.statuses, holds)
		}
	}
}
