package state

import "testing"

// Nodes with different hashes at one version count as having applied different logs. The expected value is that of v0.9.0.
func TestHashOfDocumentsNeverChanges(t *testing.T) {
	st := State{Domains: []*Domain{{Name: "shop", Texts: []*Version{{Text: textOf("packed text")}}}}}
	const want = "113fa391dd28b559"
	if got := st.Hash(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
