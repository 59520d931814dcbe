package rowname

import (
	"fmt"
	"testing"
)

// The ledger stores its figures by series. The expected value is that of v0.9.0.
func TestSeriesNeverChanges(t *testing.T) {
	plain := Head{Policy: "free", Limit: "quota"}
	full := Head{Policy: "free", Limit: "quota", Unit: "tokens", Zone: "Europe/Berlin", Tag: 7}
	const want = "106881066 166412870"
	if got := fmt.Sprint(plain.Series(), full.Series()); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
