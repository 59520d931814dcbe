package document

import (
	"testing"

	"github.com/weir-io/weir/bucket"
)

func TestAnAbortConvertsAsItsRolloutDid(t *testing.T) {
	for _, tt := range []struct {
		current, candidate string
		want               bucket.Carry
	}{
		{"{rate: 30000/month}", "{rate: 1000/day}", bucket.Proportional},
		{"{rate: 1000/day}", "{rate: 1000/day, burst: 10}", bucket.Proportional},
		{"{rate: 1000/day}", "{rate: 30000/month}", bucket.Additive},
		{"{rate: 100/month}", "{rate: 1000/day}", bucket.Additive},
	} {
		current, candidate := documentWith(t, policyWith("name: a", tt.current)), documentWith(t, policyWith("name: a", tt.candidate))
		current.Version, candidate.Version = 1, 2
		candidate.LimitHistory = NextHistory(current, candidate, Usage{})
		current.LimitHistory, current.Version = AbortHistory(current, candidate, Usage{}), 3
		if there, back := candidate.Past()[0][0].Carry, current.Past()[0][0].Carry; there != tt.want || back != tt.want {
			t.Errorf("%s becomes %s with carry %d and goes back with %d, want %d for both", tt.current, tt.candidate, there, back, tt.want)
		}
	}
}
