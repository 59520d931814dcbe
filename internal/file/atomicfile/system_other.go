//go:build !windows

package atomicfile

import (
	"errors"
	"os"
	"syscall"
)

// SyncFolder makes the names in a folder durable.
func SyncFolder(path string) error {
	folder, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

// Rename renames a file or folder, and syncs nothing.
func Rename(from, to string) error { return os.Rename(from, to) }

// Open opens a file for reading. The file may be renamed or removed while it is open.
func Open(path string) (*os.File, error) { return os.Open(path) }

// Truncate shortens a file that is open for appending.
func Truncate(f *os.File, size int64) error { return f.Truncate(size) }

// DiskFull reports whether an error means that the disk has no room.
func DiskFull(err error) bool { return errors.Is(err, syscall.ENOSPC) }
