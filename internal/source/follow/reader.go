package follow

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/files"
)

const (
	maxFiles = 10_000
	// rereadRounds is how often files are read although their sizes and times are as before.
	rereadRounds = 20
)

// A reader looks at the files of a path, and tells for how long they have stayed as they are.
type reader struct {
	filepoll.Content
	path   string
	listed []listed // at the last look
	texts  []document.Source
	err    error
	// stateless is nil unless the node is stateless. It gets each valid set.
	stateless *Stateless
	proxy     Proxy
}

type listed struct {
	name string
	info fs.FileInfo
}

func (l listed) same(o listed) bool { return l.name == o.name && filepoll.Same(l.info, o.info) }

// look looks at the files once more. A file that was written with the same text has changed too: its writer may
// not have finished with the others.
func (r *reader) look() {
	if r.stateless != nil && r.stateless.texts != nil {
		r.Steady, r.texts = r.Steady+1, r.stateless.texts
		return
	}
	now, err := list(r.path)
	same := slices.EqualFunc(now, r.listed, listed.same)
	r.listed = now
	if same && err == nil && r.err == nil && r.Steady >= settleRounds && (r.Steady+1)%rereadRounds != 0 {
		r.Steady++
		return
	}
	var texts []document.Source
	if err == nil {
		texts, err = read(now)
	}
	var parts [][]byte
	for _, t := range texts {
		parts = append(parts, []byte(t.Name), t.Text)
	}
	if r.Record(parts, err) || !same {
		r.Steady, r.texts, r.err = 0, texts, err
	}
}

// list returns the files of a path, if they are within the bounds and git is not writing them.
func list(path string) ([]listed, error) {
	if lock := gitLock(path); lock != "" {
		return nil, fmt.Errorf("git is writing the files: if no git command runs, remove %s", lock)
	}
	names, err := files.Names(path)
	if err != nil {
		return nil, err
	}
	if len(names) > maxFiles {
		return nil, fmt.Errorf("%s has %d files: give at most %d", path, len(names), maxFiles)
	}
	all := make([]listed, len(names))
	var size int64
	for i, name := range names {
		info, err := os.Stat(name)
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() { // reading a pipe may never end
			return nil, fmt.Errorf("%s is not a regular file, so it cannot be read again: give a file or folder", name)
		}
		if size += info.Size(); size > bounds.MaxChange {
			return nil, fmt.Errorf("the files of %s have more than %d MiB, the most of one change: remove some",
				path, bounds.MaxChange>>20)
		}
		all[i] = listed{name, info}
	}
	return all, nil
}

func read(all []listed) ([]document.Source, error) {
	names := make([]string, len(all))
	for i, l := range all {
		names[i] = l.name
	}
	return files.Read(names, nil)
}

// gitLock returns the lock that git holds while it changes the checkout that a path lies in, "" if there is none.
func gitLock(path string) string {
	dir, err := filepath.Abs(path)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, ".git")); err != nil {
			continue
		}
		lock := filepath.Join(dir, ".git", "index.lock")
		if _, err := os.Stat(lock); err == nil {
			return lock
		}
		break
	}
	return ""
}
