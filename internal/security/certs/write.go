package certs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Permissions of keys and of certificates.
const (
	secretMode fs.FileMode = 0o600
	publicMode fs.FileMode = 0o644
)

// Create writes a file that must not exist yet; otherwise the error wraps [fs.ErrExist]. If it fails, it leaves no file.
func Create(path string, text []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode) //nolint:gosec // the operator names the directory
	if err != nil {
		return err
	}
	return fill(f, text, mode)
}

// fill writes and closes a new file, and removes it if that fails.
func fill(f *os.File, text []byte, mode fs.FileMode) error {
	_, err := f.Write(text)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// replace writes a certificate and its key. Both are on disk before either takes the place of its old file, so
// no reader sees a part of a file, and a full disk leaves the old pair.
func replace(files Files, cert, key []byte) error {
	newKey, err := stage(files.Key, key, secretMode)
	if err != nil {
		return err
	}
	newCert, err := stage(files.Cert, cert, publicMode)
	if err != nil {
		return errors.Join(err, os.Remove(newKey))
	}
	if err := os.Rename(newKey, files.Key); err != nil {
		return errors.Join(err, os.Remove(newKey), os.Remove(newCert))
	}
	if err := os.Rename(newCert, files.Cert); err != nil {
		return errors.Join(err, os.Remove(newCert))
	}
	return nil
}

// stage writes a temporary file beside path, and returns its path.
func stage(path string, text []byte, mode fs.FileMode) (string, error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return "", err
	}
	return f.Name(), fill(f, text, mode)
}
