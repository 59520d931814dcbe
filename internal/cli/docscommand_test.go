package cli

import (
	"strings"
	"testing"
)

func TestDocsOpensAPageOrASearch(t *testing.T) {
	for words, want := range map[string]string{
		"":                          "docs/README.md",
		"docs/fleets.md#zones":      "docs/fleets.md#zones",
		"sizing.md":                 "docs/sizing.md",
		"runbooks WeirNodeDown":     "docs/runbooks.md#weirnodedown",
		"runbooks lasting troubles": "docs/runbooks.md#lasting-troubles",
		"go calls":                  "docs/go.md#calls",
		"envoy a&b":                 "search?q=envoy+a%26b",
		"../README":                 "search?q=..%2FREADME",
	} {
		if got := (&docsCmd{Words: strings.Fields(words)}).page(); got != want {
			t.Errorf("weir docs %s: got %s, want %s", words, got, want)
		}
	}
}
