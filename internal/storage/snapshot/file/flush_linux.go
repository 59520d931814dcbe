package file

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// flush returns once the disk has all files of the file system that holds dir. One call for
// many small files costs far less than one for each.
func flush(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	if err = unix.Syncfs(int(f.Fd())); err != nil {
		err = fmt.Errorf("flush snapshots to disk: %w", err)
	}
	return errors.Join(err, f.Close())
}

// flushFile does nothing: flush covers all files.
func flushFile(*os.File) error { return nil }
