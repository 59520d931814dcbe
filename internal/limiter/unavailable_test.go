package limiter_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

func TestADenialByMergedCellsIsNotUnavailable(t *testing.T) {
	closed := &policy.CompiledLimit{Rule: &bucket.Rule{FailMode: bucket.FailClosed}}
	for reset, want := range map[time.Duration]bool{0: true, time.Minute: false} {
		s := limiter.LimitStatus{Limit: closed, Status: bucket.Status{Degraded: bucket.Memory, Reset: reset}}
		if got := s.Unavailable(); got != want {
			t.Errorf("with a reset in %v: Unavailable = %t, want %t", reset, got, want)
		}
	}
}
