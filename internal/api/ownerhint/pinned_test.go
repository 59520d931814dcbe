package ownerhint

import (
	"fmt"
	"testing"
)

// A client compares the numbers that different nodes send. The expected value is that of v0.9.0.
func TestNumberOfANodeNeverChanges(t *testing.T) {
	const want = "15858345d9"
	if got := fmt.Sprintf("%x", appendNode(nil, fieldOwner, "node-1")); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
