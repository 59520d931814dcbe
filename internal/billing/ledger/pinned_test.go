package ledger

import "testing"

// A billing system recognises a row that was exported before by this id. The expected value is that of v0.9.0.
func TestIDOfABilledRowNeverChanges(t *testing.T) {
	row := billed{account: "acme", policy: "free", limit: "quota", unit: "hits", period: "2026-12"}
	const want = "660981755ae5824a29ba9dae"
	if got := row.id("api"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
