package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"
)

// SyncFolder does nothing, because Windows cannot sync a folder.
func SyncFolder(string) error { return nil }

// Rename renames a file or folder, and syncs nothing. Windows refuses while a reader or a virus scanner has one of
// the files open, so Rename retries for about a second.
func Rename(from, to string) error {
	for pause := time.Millisecond; ; pause *= 2 {
		err := os.Rename(from, to)
		busy := errors.Is(err, windows.ERROR_ACCESS_DENIED) || errors.Is(err, windows.ERROR_SHARING_VIOLATION)
		if !busy || pause > time.Second {
			return err
		}
		time.Sleep(pause)
	}
}

// Open opens a file for reading. The file may be renamed or removed while it is open.
func Open(path string) (*os.File, error) {
	f, err := os.OpenInRoot(filepath.Dir(path), filepath.Base(path)) // unlike os.Open, it sets FILE_SHARE_DELETE
	if err != nil {
		return os.Open(path) // OpenInRoot refuses a link that leaves the folder
	}
	return f, nil
}

// Truncate shortens a file that is open for appending. Such a handle lacks the right to do so itself.
func Truncate(f *os.File, size int64) error { return os.Truncate(f.Name(), size) }

// DiskFull reports whether an error means that the disk has no room.
func DiskFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL)
}
