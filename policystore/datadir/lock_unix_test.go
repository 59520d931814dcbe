//go:build unix

package datadir

import (
	"testing"

	"golang.org/x/sys/unix"
)

// A child process shares all open files from its fork to its exec. A program that embeds a node may start one at any time.
func TestCloseEndsTheLockThatAChildShares(t *testing.T) {
	path := t.TempDir()
	for range 2 {
		d, err := Open(path, "a")
		if err != nil {
			t.Fatal(err)
		}
		shared, err := unix.Dup(int(d.lock.Fd()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Close(shared) })
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
