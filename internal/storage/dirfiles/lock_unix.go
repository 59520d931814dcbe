//go:build unix

package dirfiles

import (
	"os"

	"golang.org/x/sys/unix"
)

// ErrLocked is returned by TryLock if another process has the lock.
var ErrLocked error = unix.EWOULDBLOCK

// TryLock takes the lock of a file, which ends when the file is closed.
func TryLock(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }

// Unlock ends the lock before the file is closed, since a child process shares the file until its exec.
func Unlock(f *os.File) { _ = unix.Flock(int(f.Fd()), unix.LOCK_UN) } // if it fails, closing ends the lock
