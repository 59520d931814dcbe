package process

import (
	"os"
	"path/filepath"
	"testing"
)

// Pinned returns the absolute path of a program that a script of the repository installs. If it is missing, the test
// skips, or fails with CI=true.
func Pinned(t testing.TB, path, script string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err == nil {
		_, err = os.Stat(path)
	}
	if err != nil && os.Getenv("CI") == "true" {
		t.Fatalf("%v: run %s", err, script)
	}
	if err != nil {
		t.Skipf("%v: run %s", err, script)
	}
	return path
}
