package policystore

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/policystore/state"
)

// Nodes compare digests that they make with this key. The expected value is that of v0.9.0.
func TestDerivedKeyNeverChanges(t *testing.T) {
	var s Store
	s.applied.Store(&state.State{Identity: state.Identity{Cluster: "c", Secret: policy.Secret{1, 2, 3}}})
	const want = "6778caaf1dd6538f9d1b008a4616a02744e757952b6ab29e600719f0debe1b4a"
	if got := fmt.Sprintf("%x", s.DeriveKey("digests of settings")); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
