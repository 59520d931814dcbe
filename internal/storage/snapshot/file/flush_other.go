//go:build !linux

package file

import "os"

// flush does nothing: only Linux can flush one file system.
func flush(string) error { return nil }

// flushFile returns once the disk has the contents of a file.
func flushFile(f *os.File) error { return f.Sync() }
