package gossip

import (
	"fmt"
	"testing"
)

// A node looks for this digest in the gossip of others. The expected value is that of v0.9.0.
func TestDigestOfAnAddressNeverChanges(t *testing.T) {
	const want = "444ca887fafc"
	if got := fmt.Sprintf("%x", digest("10.0.0.1:7946")); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
