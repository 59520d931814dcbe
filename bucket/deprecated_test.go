package bucket_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestDeprecatedMaxFull(t *testing.T) {
	const days = int64(bucket.MaxFull / (24 * time.Hour))
	for burst, valid := range map[int64]bool{days - 1: true, days: false} {
		l := bucket.Limit{Algorithm: bucket.TokenBucket, Count: 1, Period: 24 * time.Hour, Burst: burst, MaxWait: -1}
		if err := l.Validate(); !errtest.ContainsIf(!valid, err, "takes ten years or more") {
			t.Errorf("a burst of %d at one a day: %v, want valid = %v", burst, err, valid)
		}
	}
}
