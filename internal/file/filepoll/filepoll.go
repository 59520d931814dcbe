// Package filepoll finds changes of files by polling. It follows symbolic links at every poll, so it notices a
// write, a rename, and the swapped link with which Kubernetes updates a volume.
//
// The functions are safe for concurrent use, and a [Content] is not. The package starts no goroutine.
package filepoll

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
)

// Irregular reports whether a path exists and is not a regular file. Such a path must not be polled, because
// opening a pipe may block for ever.
func Irregular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

// Same reports whether two polls found the same file, with the same size and modification time.
func Same(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// A Sum identifies what a poll has read, or its error.
type Sum [sha256.Size]byte

// A Content tracks for how long some files have stayed the same. A caller that waits until they are steady avoids
// files that are half written. The zero Content has seen no poll.
type Content struct {
	Sum    Sum // Sum identifies the last poll.
	Steady int // Steady counts the polls since the one that found a change.
}

// Record records the result of a poll, and reports whether it differs from the one before.
func (c *Content) Record(texts [][]byte, err error) (changed bool) {
	h := sha256.New()
	_, _ = fmt.Fprintln(h, err) // writing to a hash cannot fail
	for _, text := range texts {
		_, _ = fmt.Fprintln(h, len(text))
		_, _ = h.Write(text)
	}
	if sum := Sum(h.Sum(nil)); sum != c.Sum {
		*c = Content{Sum: sum}
		return true
	}
	c.Steady++
	return false
}
