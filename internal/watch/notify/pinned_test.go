package notify

import "testing"

// Receivers match the end of an alert to its start by this id. The expected value is that of v0.9.0.
func TestIDOfAnAlertNeverChanges(t *testing.T) {
	alert := Alert{Name: "WeirNodeDown", Severity: "warning", Labels: map[string]string{"node": "a", "zone": "b"}}
	const want = "ec598d22bc204a1458d1ff52"
	if got := alert.id(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
