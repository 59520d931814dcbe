package geo

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// maxFile bounds a database, in bytes.
const maxFile = 2<<30 - 1

// A database has its metadata behind a marker, within the last metadataBytes.
const (
	metadataMarker = "\xab\xcd\xefMaxMind.com"
	metadataBytes  = 128 << 10
)

// readFile returns the bytes of a database. It reads only the end of a file that is none.
func readFile(path string) ([]byte, fs.FileInfo, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	if info.Mode()&fs.ModeNamedPipe != 0 { // it has no size, and what is cut off fails as a database
		text, err := io.ReadAll(io.LimitReader(f, maxFile))
		return text, info, err
	}
	size := info.Size()
	if size > maxFile {
		return nil, nil, fmt.Errorf("%s has %d bytes: give a database of less than 2 GiB, as one of countries", path, size)
	}
	end := make([]byte, min(size, metadataBytes))
	if _, err := f.ReadAt(end, size-int64(len(end))); err != nil {
		return nil, nil, fmt.Errorf("read the end of %s: %w", path, err)
	}
	if !bytes.Contains(end, []byte(metadataMarker)) {
		return nil, nil, fmt.Errorf("%s is not a database in MaxMind's format: give an unpacked .mmdb file", path)
	}
	text := make([]byte, size)
	if _, err := f.ReadAt(text, 0); err != nil {
		return nil, nil, fmt.Errorf("read all of %s: %w", path, err)
	}
	return text, info, nil
}
