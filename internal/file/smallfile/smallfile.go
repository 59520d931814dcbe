// Package smallfile reads files that are small by their nature, such as passwords, certificates and a
// node's identity. A wrong path or a damaged file costs an error, not the process's memory.
//
// All functions are safe for concurrent use.
package smallfile

import (
	"fmt"
	"io"
	"os"
)

// maxBytes is the largest file. The certificates of all public authorities fit ten times.
const maxBytes = 4 << 20

// Read returns the bytes of a file, pipe or device, or an error if it has more than 4 MiB.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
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
