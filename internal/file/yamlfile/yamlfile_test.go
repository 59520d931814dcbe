package yamlfile_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/file/yamlfile"
	"github.com/weir-io/weir/internal/policy/document"
)

func TestNestingIsRefusedBeforeItIsParsed(t *testing.T) {
	const depth = 20
	for name, nested := range map[string]func(n int) string{
		"brackets": func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) },
		"braces":   func(n int) string { return strings.Repeat("{a: ", n) + "1" + strings.Repeat("}", n) },
		"dashes":   func(n int) string { return strings.Repeat("- ", n) + "a" },
		"indents": func(n int) string {
			var b strings.Builder
			for i := range min(n, 2000) {
				b.WriteString(strings.Repeat(" ", i) + "a:\n")
			}
			return b.String()
		},
	} {
		for _, n := range []int{depth, depth + 1, 1_000_000} {
			text := []byte(nested(n))
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, bad := yamlfile.Parse(text, yamlfile.Options{Depth: depth})
			runtime.ReadMemStats(&after)
			if (bad != nil) != (n > depth) || bad != nil && !strings.Contains(bad.Message, "more than 20 lists") {
				t.Errorf("%d %s: got problem %v, want one only past %d", n, name, bad, depth)
			}
			if spent := (after.TotalAlloc - before.TotalAlloc) >> 20; spent > 32 {
				t.Errorf("%d %s: allocated %d MiB, want at most 32", n, name, spent)
			}
		}
	}
}

func TestErrorsNameStrayCharacters(t *testing.T) {
	for text, want := range map[string]string{
		"domain:\u00a0d\npolicies: []\n":             "no-break space",
		"```yaml\ndomain: d\npolicies: []\n```\n":    "Markdown",
		"domain: d\npolicies:\n\t- name: a\n":        "indented by a tab",
		"domain: d\npolicies:\n- name: \"a\u00a0b\n": "quote",
	} {
		if _, bad := yamlfile.Parse([]byte(text), yamlfile.Options{Depth: 9}); !strings.Contains(fmt.Sprint(bad), want) {
			t.Errorf("%q: %v, want %q", text, bad, want)
		}
		if _, err := document.Parse("", []byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q as a document: %v, want %q", text, err, want)
		}
	}
}
