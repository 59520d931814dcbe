// Package atomicfile replaces files as a whole, so that a reader or a crash finds either the old file or the new one.
// It also has the other file operations that differ on Windows.
//
// All functions are safe for concurrent use on different paths. A symbolic link is replaced, and not its target.
// Callers close a file before they replace it, because Windows does not replace an open file.
package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// private is the mode of a file that only its owner may read and write.
const private fs.FileMode = 0o600

// Write replaces a file durably. Only the owner may read the new file.
func Write(path string, content []byte) error {
	temp, err := Stage(path, writing(content))
	if err != nil {
		return err
	}
	return Commit(temp, path)
}

// Stage writes and syncs the next content of a path, and returns the temporary file for [Commit]. That file is
// path + ".tmp", so the next call overwrites what a killed process has left. If Stage fails, it removes the file.
func Stage(path string, write func(io.Writer) error) (temp string, err error) {
	f, err := os.OpenFile(path+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, private)
	if err != nil {
		return "", err
	}
	return f.Name(), fill(f, private, write)
}

// StageShared is [Stage] for a path that several processes may replace. The temporary file has a hidden, unique name.
func StageShared(path string, content []byte, mode fs.FileMode) (temp string, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return "", err
	}
	return f.Name(), fill(f, mode, writing(content))
}

// Commit renames a synced and closed file within its folder, and syncs the folder. If the rename fails, it removes
// the temporary file.
func Commit(temp, path string) error {
	if err := Rename(temp, path); err != nil {
		return errors.Join(err, os.Remove(temp))
	}
	return SyncFolder(filepath.Dir(path))
}

// Create writes and syncs a file that must not exist yet; otherwise the error wraps [fs.ErrExist]. If the write
// fails, it removes the file.
func Create(path string, content []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, private)
	if err != nil {
		return err
	}
	return fill(f, mode, writing(content))
}

// fill writes, syncs and closes a new private file, and removes it if that fails.
func fill(f *os.File, mode fs.FileMode, write func(io.Writer) error) error {
	err := write(f)
	if err == nil && mode != private {
		err = f.Chmod(mode)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

func writing(content []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}
}
