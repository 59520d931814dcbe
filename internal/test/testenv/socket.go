package testenv

import (
	"os"
	"testing"
)

// SocketDir returns an empty folder for Unix sockets, which is removed when the test ends. macOS allows 103 bytes for the
// path of a socket, and that of t.TempDir alone can be longer.
func SocketDir(t testing.TB) string {
	t.Helper()
	const maxParent = 60 // bytes, which leaves 25 for the name of a socket
	parent := os.TempDir()
	if len(parent) > maxParent {
		parent = "/tmp"
	}
	dir, err := os.MkdirTemp(parent, "weir-") //nolint:usetesting // t.TempDir adds the name of the test
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
