package document_test

import (
	"errors"
	"runtime"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

func TestProblemsAreBoundedWhileCollected(t *testing.T) {
	for _, tt := range []struct{ head, line string }{{"", "\x01\n"}, {"", "---\na\n"}, {"domain: d\npolicies:\n", "- 1\n"}} {
		for _, n := range []int{102, 1_000_000} {
			text := []byte(tt.head + strings.Repeat(tt.line, n))
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := document.ParseAll("f", text)
			runtime.ReadMemStats(&after)
			problems, _ := errors.AsType[document.Problems](err)
			if spent := (after.TotalAlloc - before.TotalAlloc) >> 20; len(problems) == 0 || len(problems) > 101 || spent > 40 {
				t.Errorf("%d times %q: %d problems in %d MiB, want 1 to 101 in at most 40", n, tt.line, len(problems), spent)
			}
		}
	}
}

func TestLargestDocumentFitsBehindAMarker(t *testing.T) {
	text := "domain: d\npolicies:\n"
	text += strings.Repeat(" ", document.MaxDocument-len(text)-40) + "\n- {name: p, key: [], limits: unlimited}"
	if _, err := document.ParseAll("f", []byte("domain: a\npolicies: []\n---\n"+text+"\n")); err != nil {
		t.Errorf("a document of %d bytes: %v", len(text), err)
	}
}
