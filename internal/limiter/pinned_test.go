package limiter

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/internal/policy"
)

// An owner compares the digests that different nodes send. The expected value is that of v0.9.0.
func TestDigestOfAReservationNeverChanges(t *testing.T) {
	r := Request{Domain: "shop", Hits: 5, CheckID: 7, Attributes: []policy.Attribute{{Key: "user", Value: "ann"}}}
	const want = "e6a14083"
	if got := fmt.Sprintf("%x", r.reservationDigest()); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
