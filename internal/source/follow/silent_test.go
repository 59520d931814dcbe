package follow

import "testing"

// Two of four nodes are no majority, and the two that do not respond may still have the active document.
func TestAMinorityDoesNotReplaceTheDocumentOfSilentMembers(t *testing.T) {
	w := newStatelessWorld(t, 2)
	silent := w.nodes
	w.deploy(2, release{"shop": 2})
	for _, m := range silent {
		m.away = errAway
	}
	w.wantAfter(4, "shop=1")
	w.leave(silent...)
	w.wantAfter(rollbackRounds, "shop=2")
}
