package region

import (
	"fmt"
	"testing"
)

// Stored counts name their region by this id. The expected value is that of v0.9.0.
func TestRegionIDNeverChanges(t *testing.T) {
	const want = "6e816553357dbc7d"
	if got := fmt.Sprintf("%x", uint64(Of("eu-west"))); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
