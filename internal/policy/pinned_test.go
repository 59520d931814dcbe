package policy

import (
	"fmt"
	"testing"
)

// The naming key decides the buckets of global policies. The expected value is that of v0.9.0.
func TestNamingKeyNeverChanges(t *testing.T) {
	const want = "f70e15332b873fc82dccfc706f2679f3"
	if got := fmt.Sprintf("%x", [16]byte(Secret{1, 2, 3}.Naming())); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Each node verifies the tokens that other nodes have signed. The expected value is that of v0.9.0.
func TestMACNeverChanges(t *testing.T) {
	s := new(Snapshot).WithMAC(Secret{1, 2, 3})
	const want = "9082d0609c90054f431c28dfc484d96f sk-#03604374dab2"
	if got := fmt.Sprintf("%x %s", s.MAC([]byte("message")), s.AppendValueHash([]byte("sk-secret"), 0, 3)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
