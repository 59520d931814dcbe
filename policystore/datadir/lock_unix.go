//go:build unix

package datadir

import (
	"os"

	"golang.org/x/sys/unix"
)

// errLocked is returned by tryLock if another process has the lock.
var errLocked error = unix.EWOULDBLOCK

// tryLock takes the lock of a file, which ends when the file is closed.
func tryLock(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }

// unlock ends the lock before the file is closed, since a child process shares the file until its exec.
func unlock(f *os.File) { _ = unix.Flock(int(f.Fd()), unix.LOCK_UN) } // if it fails, closing ends the lock
