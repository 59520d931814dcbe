package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/audit/chain"
)

// maxFileBytes is the size at which the audit file is rotated, if its day has not ended before.
const maxFileBytes = 64 << 20

const day = int64(24 * time.Hour)

// files are an audit file and those that were rotated from it: audit.jsonl, and audit-INDEX.jsonl with the index of
// its first record. Only one goroutine writes; any may call scan.
type files struct {
	path     string
	maxBytes int64
	names    sync.RWMutex // held to rename a file, and shared to find the files

	info        os.FileInfo // of the file as it was left; nil = it has to be read
	first, last chain.Line  // of the file; last may be of the one before it
}

// indexDigits is how many digits the index in the name of a rotated file has, so that names sort as indexes do.
const indexDigits = 20

func rotatedName(path string, first uint64) string {
	ext := filepath.Ext(path)
	return fmt.Sprintf("%s-%0*d%s", strings.TrimSuffix(path, ext), indexDigits, first, ext)
}

// rotatedIndex returns the index in the name of a rotated file, and false for any other name.
func rotatedIndex(path string) (uint64, bool) {
	for _, name := range []string{strings.TrimSuffix(path, filepath.Ext(path)), path} {
		if i := strings.LastIndexByte(name, '-'); i >= 0 && len(name)-i-1 == indexDigits {
			index, err := strconv.ParseUint(name[i+1:], 10, 64)
			return index, err == nil
		}
	}
	return 0, false
}

// rotatedFrom returns the files that were rotated from the one at path, the oldest first.
func rotatedFrom(path string) (paths []string, err error) {
	entries, err := os.ReadDir(filepath.Dir(path))
	for _, e := range entries {
		if index, ok := rotatedIndex(e.Name()); ok && e.Name() == filepath.Base(rotatedName(path, index)) {
			paths = append(paths, rotatedName(path, index))
		}
	}
	return paths, err
}

// lastLineOf returns the last sound line of the file at path.
func lastLineOf(path string) (chain.Line, error) {
	f, err := atomicfile.Open(path)
	if err != nil {
		return chain.Line{}, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return chain.Line{}, err
	}
	last, _, err := lastLine(f, info.Size())
	return last, err
}

// end returns the newest line that is stored, and an error if no further one could be. It reads the file again if
// somebody else has changed it, and removes half a line from its end.
func (s *files) end() (_ chain.Line, err error) {
	f, err := os.OpenFile(s.path, os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrNotExist) && os.MkdirAll(filepath.Dir(s.path), 0o700) == nil {
		f, err = os.OpenFile(s.path, os.O_RDWR|os.O_CREATE, 0o600)
	}
	if err != nil {
		return s.last, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	switch {
	case err != nil:
		return s.last, err
	case !info.Mode().IsRegular():
		return s.last, fmt.Errorf("%s is not a regular file any more", s.path)
	case s.info != nil && os.SameFile(info, s.info) && info.Size() == s.info.Size():
		return s.last, nil
	}
	s.info = nil
	if err := s.read(f, info.Size()); err != nil {
		return s.last, fmt.Errorf("%s: %w", s.path, err)
	}
	s.info, err = f.Stat()
	return s.last, err
}

// read finds the first and the last line, and tries whether the disk has room.
func (s *files) read(f *os.File, size int64) error {
	last, whole, err := lastLine(f, size)
	if err == nil && whole < size {
		err = f.Truncate(whole)
	}
	if err == nil {
		s.first, err = firstLine(f, 0, whole)
	}
	if err != nil {
		return err
	}
	if last.Hash == "" {
		older, err := rotatedFrom(s.path)
		if len(older) > 0 {
			last, err = lastLineOf(older[len(older)-1])
		}
		if err != nil {
			return err
		}
	}
	s.last = last
	probe := filepath.Join(filepath.Dir(s.path), "."+filepath.Base(s.path)+".probe")
	err = os.WriteFile(probe, []byte{0}, 0o600)
	_ = os.Remove(probe) // the next probe overwrites it
	return err
}

// append writes lines to the disk. After an error, end says which of them are stored.
func (s *files) append(lines []chain.Line) error {
	for len(lines) > 0 {
		if s.first.Hash != "" && (s.info.Size() >= s.maxBytes || lines[0].Time/day > s.first.Time/day) {
			if err := s.rotate(); err != nil {
				return err
			}
		}
		if s.first.Hash == "" {
			s.first = lines[0]
		}
		n := 1
		for n < len(lines) && lines[n].Time/day <= s.first.Time/day {
			n++
		}
		if err := s.write(join(lines[:n])); err != nil {
			s.info = nil
			return err
		}
		s.last, lines = lines[n-1], lines[n:]
	}
	return nil
}

func (s *files) write(text []byte) error {
	f, err := os.OpenFile(s.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(text); err == nil {
		err = f.Sync()
	}
	if err == nil {
		s.info, err = f.Stat()
	}
	return errors.Join(err, f.Close())
}

func (s *files) rotate() error {
	s.names.Lock()
	defer s.names.Unlock()
	if err := atomicfile.Rename(s.path, rotatedName(s.path, s.first.Index)); err != nil {
		return err
	}
	s.first = chain.Line{}
	return nil
}

// expire removes the rotated files whose newest record is older than a time. The newest of them stays, since it
// shows that the current file lacks no line at its start.
func (s *files) expire(before int64) error {
	older, err := rotatedFrom(s.path)
	if err != nil {
		return err
	}
	for _, path := range older[:max(0, len(older)-1)] {
		last, err := lastLineOf(path)
		if err != nil || last.Time >= before {
			return err
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

// setAside moves all files into a new folder beside them, and returns its name.
func (s *files) setAside() (folder string, err error) {
	s.names.Lock()
	defer s.names.Unlock()
	older, err := rotatedFrom(s.path)
	if err != nil {
		return "", err
	}
	if folder, err = os.MkdirTemp(filepath.Dir(s.path), "former-audit-"); err != nil {
		return "", err
	}
	s.info = nil
	for _, path := range append(older, s.path) {
		if err := atomicfile.Rename(path, filepath.Join(folder, filepath.Base(path))); err != nil {
			return "", err
		}
	}
	return folder, nil
}

// scan visits the stored lines whose index is higher than after.
func (s *files) scan(after uint64, v visit) error {
	s.names.RLock()
	older, listErr := rotatedFrom(s.path)
	current, err := atomicfile.Open(s.path)
	s.names.RUnlock()
	if err == nil {
		defer func() { _ = current.Close() }()
	}
	for _, err := range []error{listErr, err} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	for i, path := range older {
		if i+1 < len(older) {
			if next, _ := rotatedIndex(older[i+1]); next <= after {
				continue
			}
		}
		if ended, err := scanFile(path, after, v); err != nil || !ended {
			return err
		}
	}
	if current == nil {
		return nil
	}
	_, err = scanAfter(current, after, v)
	return err
}

func scanFile(path string, after uint64, v visit) (ended bool, err error) {
	f, err := atomicfile.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil // it has just expired
	}
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()
	return scanAfter(f, after, v)
}
