package embedded

import (
	"encoding/hex"
	"testing"
)

// Copies with different gossip keys form separate clusters. The expected key is that of v0.9.0.
func TestGossipKeyNeverChanges(t *testing.T) {
	cfg, err := (&Config{Secret: "sixteen bytes or more"}).nodeConfig(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const want = "31c2374501b2804064030d98618184f22e947e2ccf9bbb65c917d74c2f37fdc6"
	if got := hex.EncodeToString(cfg.InProcess.GossipKey[:]); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
