package bucket

import (
	"fmt"
	"testing"
)

// Rules carry the id of their domain between nodes and in snapshots. The expected value is that of v0.9.0.
func TestDomainIDNeverChanges(t *testing.T) {
	const want = "f3fbbc384d518cd9"
	if got := fmt.Sprintf("%x", DomainID("shop")); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
