package datadir

import (
	"os"

	"golang.org/x/sys/windows"
)

// errLocked is returned by tryLock if another process has the lock.
var errLocked error = windows.ERROR_LOCK_VIOLATION

// lockedAt is the byte that is locked: far behind the text, which others may read then.
const lockedAt = 1 << 20

// tryLock takes the lock of a file, which ends when the file is closed.
func tryLock(f *os.File) error {
	const exclusively = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(f.Fd()), exclusively, 0, 1, 0, &windows.Overlapped{Offset: lockedAt})
}

// unlock does nothing: no child process inherits the file, so closing it ends the lock.
func unlock(*os.File) {}
