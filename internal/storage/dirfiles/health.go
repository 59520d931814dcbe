package dirfiles

import (
	"fmt"
	"os"
	"path/filepath"
)

// A Watch tells whether the data directory of a running node is still the one that it opened, and can be written.
type Watch struct {
	path string
	lock os.FileInfo
}

// NewWatch returns the Watch of a directory that this process has just opened.
func NewWatch(path string) (*Watch, error) {
	lock, err := os.Stat(filepath.Join(path, lockFile))
	return &Watch{path, lock}, err
}

// Check returns what is wrong with the directory. It writes nothing, so a disk whose writes hang does not block it.
func (w *Watch) Check() error {
	for _, name := range []string{"", metaFile, filepath.Join(raftFolder, "raft.db")} {
		if _, err := os.Stat(filepath.Join(w.path, name)); err != nil {
			return err
		}
	}
	if lock, err := os.Stat(filepath.Join(w.path, lockFile)); err != nil || !os.SameFile(lock, w.lock) {
		return fmt.Errorf("%s or its lock was replaced while the node ran", w.path)
	}
	for _, name := range []string{"", raftFolder} {
		if err := writable(filepath.Join(w.path, name)); err != nil {
			return err
		}
	}
	return CheckAccess(w.path, true)
}
