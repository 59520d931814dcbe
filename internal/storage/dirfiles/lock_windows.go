package dirfiles

import (
	"os"

	"golang.org/x/sys/windows"
)

// ErrLocked is returned by TryLock if another process has the lock.
var ErrLocked error = windows.ERROR_LOCK_VIOLATION

// lockedAt is the byte that is locked: far behind the text, which others may read then.
const lockedAt = 1 << 20

// TryLock takes the lock of a file, which ends when the file is closed.
func TryLock(f *os.File) error {
	const exclusively = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(f.Fd()), exclusively, 0, 1, 0, &windows.Overlapped{Offset: lockedAt})
}

// Unlock does nothing: no child process inherits the file, so closing it ends the lock.
func Unlock(*os.File) {}
