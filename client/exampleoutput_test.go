package client_test

import (
	"os"
	"path/filepath"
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
	if got, want := string(must(os.ReadFile(out.Name()))), "200 []\n200 []\n200 []\n429 [60]\n"; got != want {
		t.Errorf("it prints %q, want %q", got, want)
	}
}
