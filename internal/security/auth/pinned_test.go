package auth

import (
	"fmt"
	"strings"
	"testing"
)

// Users keep their keys, and the cluster stores the hashes. The expected value is that of v0.9.0.
func TestChecksumAndHashOfAKeyNeverChanges(t *testing.T) {
	text, _, err := NewKey(strings.NewReader(strings.Repeat("0123456789", 6)))
	if err != nil {
		t.Fatal(err)
	}
	const want = "2kvZtn 5286eb612811cc5671f8c65bd3dd556b6b671b32d1b0c8ed8b6d2bdb0f44be50"
	if got := fmt.Sprintf("%s %x", text[len(text)-checksumLen:], HashOfKey(text)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
