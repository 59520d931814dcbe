package repo

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

func TestMain(m *testing.M) {
	if err := os.Chdir("../../.."); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	if built != "" {
		_ = os.RemoveAll(built) // a temporary folder
	}
	os.Exit(code)
}

// built is the folder of the binary, once a test has built it.
var built string

// build returns the path of the binary. It is built once for all tests.
func build(t *testing.T) string {
	t.Helper()
	bin, err := buildOnce()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

var buildOnce = sync.OnceValues(func() (bin string, err error) {
	if built, err = os.MkdirTemp("", "weir-repo"); err != nil {
		return "", err
	}
	bin = filepath.Join(built, "weir")
	if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", bin, "./cmd/weir").CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build ./cmd/weir: %w\n%s", err, out)
	}
	return bin, nil
})
