package certs

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/file/smallfile"
)

// CopyTo puts a certificate, its key and the authority's certificates into dir, in place of earlier ones. It makes
// dir if that is missing. The authority's key stays where it is.
func (a *Authority) CopyTo(dir string, files Files) (Files, error) {
	roots, rootsErr := smallfile.Read(a.Files.Cert)
	cert, certErr := smallfile.Read(files.Cert)
	key, keyErr := smallfile.Read(files.Key)
	if err := errors.Join(rootsErr, certErr, keyErr, os.MkdirAll(dir, 0o700)); err != nil {
		return Files{}, err
	}
	in := func(path string) string { return filepath.Join(dir, filepath.Base(path)) }
	staged, err := atomicfile.StageShared(in(a.Files.Cert), roots, publicMode)
	if err != nil {
		return Files{}, err
	}
	if err := atomicfile.Rename(staged, in(a.Files.Cert)); err != nil {
		return Files{}, errors.Join(err, os.Remove(staged))
	}
	copied := Files{Cert: in(files.Cert), Key: in(files.Key)}
	return copied, replace(copied, cert, key)
}
