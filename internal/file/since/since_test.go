package since

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/errtest"
)

func TestParse(t *testing.T) {
	now := time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"24h":                       "2027-01-30 12:00:00",
		" 7D ":                      "2027-01-24 12:00:00",
		"2027-01-08":                "2027-01-08 00:00:00",
		"2027-01-08 10:00:00Z":      "2027-01-08 10:00:00",
		"2027-01-08T10:00:00+02:00": "2027-01-08 08:00:00",
		"2027-01-08T10:00:00 02:00": "2027-01-08 08:00:00",
		"2027-01-08 10:00:00 02:00": "2027-01-08 08:00:00",
		"2027-01-08 10:00:00":       "",
		"1M":                        "",
		"yesterday":                 "",
		"":                          "",
	} {
		at, err := Parse(text, now)
		if got := at.UTC().Format(time.DateTime); !errtest.ContainsIf(want == "", err, "is not a time or an age") || (err == nil && got != want) {
			t.Errorf("Parse(%q) = %s, %v, want %q", text, got, err, want)
		}
	}
}
