// Package smallfile reads files that are small by their nature, such as passwords, certificates and a
// node's identity. A wrong path or a damaged file costs an error, not the process's memory.
//
// All functions are safe for concurrent use.
package smallfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
)

// maxBytes is the largest file. The certificates of all public authorities fit ten times.
const maxBytes = 4 << 20

// Read returns the bytes of a file, pipe or device, or an error if it has more than 4 MiB. A path with several lines or a PEM
// block may be a secret that was given in place of its file, so the error hides it.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil && (strings.ContainsAny(path, "\r\n") || strings.Contains(path, "-----BEGIN")) {
		hidden := &fs.PathError{Op: "open", Path: "[hidden]", Err: errors.Unwrap(err)}
		return nil, fmt.Errorf("%w: the name looks like a file's content: write that to a file, and give the file's name", hidden)
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxBytes {
		return nil, fmt.Errorf("%s has more than %d MiB, so it is damaged or the wrong file", path, maxBytes>>20)
	}
	return text, nil
}
