package client_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

// go test would run an example with an output on the real clock, where a stall changes its verdicts and its Retry-After.
func TestExamplePrintsWhatItSays(t *testing.T) {
	out, stdout := must(os.Create(filepath.Join(t.TempDir(), "out"))), os.Stdout
	defer func() { _ = out.Close() }()
	bubble.Run(t, func(*testing.T) {
		os.Stdout = out
		defer func() { os.Stdout = stdout }()
		Example()
	})
	_, comment, _ := strings.Cut(string(must(os.ReadFile("example_test.go"))), "// It prints:")
	comment, _, _ = strings.Cut(comment, "}")
	got, want := strings.Fields(string(must(os.ReadFile(out.Name())))), strings.Fields(strings.ReplaceAll(comment, "//", ""))
	if len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("it prints %q, want %q", got, want)
	}
}
