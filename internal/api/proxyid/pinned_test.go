package proxyid

import (
	"fmt"
	"testing"
)

// A proxy's retry counts once only if both nodes derive the same id. The expected value is that of v0.9.0.
func TestCheckIDNeverChanges(t *testing.T) {
	const want = "827bd1a3caa9f20c"
	if got := fmt.Sprintf("%x", Parse("123e4567-e89b-12d3-a456-426614174000")); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
