package violations

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/bucket"
)

// The id of a violation and its place in a list are the same at every node. The expected value is that of v0.9.0.
func TestDigestOfAViolationNeverChanges(t *testing.T) {
	id := ident{hash: bucket.Hash{Hi: 1, Lo: 2}, shadow: true}
	const want = "4d4b7b2005eb8ca0"
	if got := fmt.Sprintf("%x", id.digest(3)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
