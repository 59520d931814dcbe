package filetext_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestDecode(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeffa\n\ufeffb":      "a\nb",
		"a\rb\r":                "a\nb\n",
		"a\ufeff":               "a\ufeff",
		"\xff\xfea\x00\xe4\x00": "aä",
		"\xfe\xff\x00a\x00\xe4": "aä",
		"\xff\xfea\x00b":        "a\ufffd",
	} {
		if got := string(filetext.Decode([]byte(text))); got != want {
			t.Errorf("Decode(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestTime(t *testing.T) {
	want := time.Date(2027, 1, 31, 8, 0, 0, 0, time.UTC)
	for _, text := range []string{
		"2027-01-31T08:00:00Z", "2027-01-31 08:00:00Z", "2027-01-31t08:00:00z", "2027-01-31 09:00:00+01",
		"2027-01-31 09:00:00.000 +0100", "2027-01-31 08:00:00 UTC", "2027-01-31 08:00:00 +0000 UTC",
	} {
		if got, err := filetext.Time(text); err != nil || !got.Equal(want) {
			t.Errorf("Time(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "2027-01-31", "2027-01-31 08:00:00", "2027-01-31 08:00:00 CET"} {
		if got, err := filetext.Time(text); !errtest.Contains(err, "is not a time") {
			t.Errorf("Time(%q) = %v, %v, want it refused as invalid", text, got, err)
		}
	}
}
