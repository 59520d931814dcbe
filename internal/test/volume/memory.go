//go:build unix

package volume

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// InMemory returns an empty directory, which is removed when the test ends. It lies in memory if the
// machine has room there: a flush takes seconds on a disk that a build writes to, and raft and
// snapshots take such a disk for a broken one.
func InMemory(t testing.TB) string {
	t.Helper()
	const memory, room = "/dev/shm", 1 << 30
	var fs unix.Statfs_t
	if unix.Statfs(memory, &fs) != nil || fs.Bavail*uint64(fs.Bsize) < room {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(memory, "weir-test-") //nolint:usetesting // t.TempDir cannot be told where
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
