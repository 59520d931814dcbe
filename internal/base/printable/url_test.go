package printable_test

import (
	"testing"

	"github.com/weir-io/weir/internal/base/printable"
)

func TestURL(t *testing.T) {
	for address, want := range map[string]string{
		"http://127.0.0.1:8080/v1":      "http://127.0.0.1:8080/v1",
		"dns:///weir.internal:7070":     "dns:///weir.internal:7070",
		"https://ann:pw@example.com/v1": "https://…@example.com/v1",
		"https://ann:p/w@@example.com":  "https://…@example.com",
		"https://ann:p?w@example.com":   "https://…",
		"https://example.com/?key=a@b":  "https://…",
		"https://a@example.com/?key=k":  "https://…@example.com/?…",
		"ann:pw@example.com#k":          "…@example.com#…",
		"ann:p://w@example.com":         "…@example.com",
	} {
		if got := printable.URL(address); got != want {
			t.Errorf("URL(%q) = %q, want %q", address, got, want)
		}
	}
}
