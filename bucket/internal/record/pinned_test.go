package record

import (
	"fmt"
	"testing"
)

// The next owner of a partition finds a sender's record by this name. The expected value is that of v0.9.0.
func TestNameOfASenderNeverChanges(t *testing.T) {
	sender := SenderOf(nil, "node-1#7")
	const want = "4676a5e53db83c4a f1068cf59fa4e3aa ffffffffffffffff"
	if got := fmt.Sprintf("%x %x %x", sender.of.Hi, sender.of.Lo, sender.index); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
