package raftdisk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// markFormat is the name of a mark: the identity of the log's file, and its last index.
const markFormat = "written-%x-%d"

// restoredFile exists beside a log from the moment at which it is known to be a copy until it has caught
// up. An operator may create or remove it while the node is stopped.
const restoredFile = "restored"

// A Mark tells a log that was restored from a backup from the one that the node wrote last. It is an empty
// file beside the log, whose name says which file the log is and how far it goes. A copy of the folder has
// another file, and a backup that is written over the folder leaves the newer mark in place. A
// snapshot of the whole block device goes unnoticed. A Mark is safe for concurrent use.
type Mark struct {
	folder string
	file   uint64 // identity of the log's file

	mu   sync.Mutex
	path string // guarded by mu
}

// OpenMark compares the log at a path, whose last index is given, with the marks beside it, and
// marks it anew.
func OpenMark(log string, last uint64) (*Mark, error) {
	file, err := identity(log)
	if err != nil {
		return nil, err
	}
	m := &Mark{folder: filepath.Dir(log), file: file}
	entries, err := os.ReadDir(m.folder)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		var was, index uint64
		if _, err := fmt.Sscanf(e.Name(), markFormat, &was, &index); err != nil {
			continue
		}
		path := filepath.Join(m.folder, e.Name())
		if was != file || index > last {
			err = os.Rename(path, m.RestoredFile())
		} else {
			err = os.Remove(path)
		}
		if err != nil {
			return nil, err
		}
	}
	m.path = m.at(last)
	return m, os.WriteFile(m.path, nil, 0o600)
}

func (m *Mark) at(last uint64) string {
	return filepath.Join(m.folder, fmt.Sprintf(markFormat, m.file, last))
}

// move notes the last index of the log. The mark must never be ahead of the log; one that stays
// behind only notices less.
func (m *Mark) move(last uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if to := m.at(last); os.Rename(m.path, to) == nil {
		m.path = to
	}
}

// RestoredFile returns the path of the file that exists while the log counts as restored.
func (m *Mark) RestoredFile() string { return filepath.Join(m.folder, restoredFile) }

// Restored reports whether the log is a copy that has not caught up yet.
func (m *Mark) Restored() bool {
	_, err := os.Stat(m.RestoredFile())
	return !errors.Is(err, fs.ErrNotExist)
}

// CaughtUp notes that the log in a folder has every entry that the node ever acknowledged.
func CaughtUp(folder string) error {
	if err := os.Remove(filepath.Join(folder, restoredFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
