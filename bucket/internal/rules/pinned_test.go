package rules

import (
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// An owner and its replica compare sums of these digests. The expected value is that of v0.9.0.
func TestDigestNeverChanges(t *testing.T) {
	r := Rule{Limit: limit.Limit{Algorithm: limit.TokenBucket, Count: 5, Period: time.Minute, Burst: 7}, Hash: Hash{Hi: 1, Lo: 2}, Version: 3}
	const want = "2926f1f49ed3070f"
	if got := fmt.Sprintf("%x", Digest(&r)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
