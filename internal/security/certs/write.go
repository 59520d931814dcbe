package certs

import (
	"errors"
	"io/fs"
	"os"

	"github.com/weir-io/weir/internal/file/atomicfile"
)

// Permissions of keys and of certificates.
const (
	secretMode fs.FileMode = 0o600
	publicMode fs.FileMode = 0o644
)

// replace writes a certificate and its key. Both are on disk before either takes the place of its old file, so
// no reader sees a part of a file, and a full disk leaves the old pair.
func replace(files Files, cert, key []byte) error {
	newKey, err := atomicfile.StageShared(files.Key, key, secretMode)
	if err != nil {
		return err
	}
	newCert, err := atomicfile.StageShared(files.Cert, cert, publicMode)
	if err != nil {
		return errors.Join(err, os.Remove(newKey))
	}
	if err := atomicfile.Rename(newKey, files.Key); err != nil {
		return errors.Join(err, os.Remove(newKey), os.Remove(newCert))
	}
	if err := atomicfile.Rename(newCert, files.Cert); err != nil {
		return errors.Join(err, os.Remove(newCert))
	}
	return nil
}
