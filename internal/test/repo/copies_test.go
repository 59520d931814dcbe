package repo

import (
	"path"
	"regexp"
	"slices"
	"testing"
)

// TestSharedCodeIsNotCopied looks for the expressions with which a second copy of a shared package would begin.
func TestSharedCodeIsNotCopied(t *testing.T) {
	t.Parallel()
	shared := []struct {
		code   *regexp.Regexp
		home   string
		except []string
	}{
		// A mark is renamed at every append, so it must not wait for retries.
		{regexp.MustCompile(`os\.Rename\(`), "internal/file/atomicfile", []string{"policystore/raftdisk/mark.go"}},
		{regexp.MustCompile(`dir\.Sync\(`), "internal/file/atomicfile", nil},
		{regexp.MustCompile(`folder\.Sync\(`), "internal/file/atomicfile", nil},
		{regexp.MustCompile(`ModTime\(\)\.Equal`), "internal/file/filepoll", nil},
		{regexp.MustCompile(`== "localhost"`), "internal/base/loopback", nil},
		{regexp.MustCompile(`, "\.?localhost"\)`), "internal/base/loopback", nil},
	}
	for _, p := range packages(t) {
		if below("internal/test", p.folder()) {
			continue
		}
		for _, name := range p.GoFiles {
			file := path.Join(p.folder(), name)
			text := read(t, file)
			for _, s := range shared {
				if found := s.code.FindString(text); found != "" && p.folder() != s.home && !slices.Contains(s.except, file) {
					t.Errorf("%s has %s: use %s", file, found, s.home)
				}
			}
		}
	}
}
