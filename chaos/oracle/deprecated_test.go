package oracle

import "testing"

func TestDeprecatedMethods(t *testing.T) {
	for tally, want := range map[Tally]float64{{}: 1, {Allowed: 6, Denied: 2, FalseAllows: 1, FalseDenies: 1, Ambiguous: 5}: 0.75} {
		if got := tally.Accuracy(); got != want {
			t.Errorf("%+v: Accuracy = %v, want %v", tally, got, want)
		}
	}
	for n, want := range map[int64]bool{6: false, 7: true, 9: true, 10: false} {
		if got := (Interval{Lo: 7, Hi: 9}).Holds(n); got != want {
			t.Errorf("7 to 9: Holds(%d) = %v, want %v", n, got, want)
		}
	}
}
