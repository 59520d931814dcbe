// Package file keeps snapshots in a directory: a folder for each group, a file for each value.
//
// A file appears under its name once the disk has all of it, so a reader sees a value whole or not at
// all, also after a power failure. Several nodes may use one directory.
//
// A [Store] is safe for concurrent use. A system call cannot be cancelled, so each call runs in a
// goroutine that is left behind if the file system hangs: one that writes and 16 others at most.
package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
)

// A Store keeps values below a directory.
type Store struct {
	dir     string
	writing turns // of one: a Put that was given up must not overtake a later one
	others  turns
}

var _ snapshot.Store = (*Store)(nil)

// Open returns the store of a directory, which is made when the first value is stored.
func Open(dir string) *Store {
	return &Store{dir: dir, writing: make(turns, 1), others: make(turns, 16)}
}

// turns has a token for each goroutine that uses the file system.
type turns chan struct{}

// run calls f in a goroutine, and waits for it until ctx ends. The caller may use what f wrote only if
// the error is nil.
func (t turns) run(ctx context.Context, f func() error) error {
	select {
	case t <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-t }()
		done <- f()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Store) folder(group string) string { return filepath.Join(s.dir, filepath.FromSlash(group)) }

// unfinished is the prefix of the names of files that are being written. If a process dies
// and leaves one behind, the first deletion in the folder after an hour removes it.
const unfinished = ".writing-"

// Put writes each value to a file of its own, and returns once the disk has them.
func (s *Store) Put(ctx context.Context, values []snapshot.Value) error {
	if len(values) == 0 {
		return nil
	}
	values = slices.Clone(values) // put may outlive this call
	if err := s.writing.run(ctx, func() error { return s.put(ctx, values) }); err != nil {
		return fmt.Errorf("write to %s: %w", s.dir, err)
	}
	return nil
}

// put flushes the contents of all files before it names them.
func (s *Store) put(ctx context.Context, values []snapshot.Value) error {
	var unnamed []string
	defer func() {
		for _, path := range unnamed {
			_ = os.Remove(path) // else sweep does
		}
	}()
	for _, v := range values {
		f, err := create(s.folder(v.Group))
		if err != nil {
			return err
		}
		unnamed = append(unnamed, f.Name())
		_, err = f.Write(v.Data)
		if err = cmp.Or(err, flushFile(f), f.Close(), ctx.Err()); err != nil {
			return err
		}
	}
	if err := cmp.Or(flush(s.dir), ctx.Err()); err != nil {
		return err
	}
	for _, v := range values {
		if err := atomicfile.Rename(unnamed[0], filepath.Join(s.folder(v.Group), v.Name)); err != nil {
			return err
		}
		unnamed = unnamed[1:]
	}
	return flush(s.dir)
}

// create makes an unfinished file, and its folder if that is missing.
func create(folder string) (*os.File, error) {
	f, err := os.CreateTemp(folder, unfinished+"*")
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, err
	}
	return os.CreateTemp(folder, unfinished+"*")
}

// List returns the names of the files and folders of a group.
func (s *Store) List(ctx context.Context, group string) ([]string, error) {
	var entries []os.DirEntry
	err := s.others.run(ctx, func() (err error) {
		entries, err = os.ReadDir(s.folder(group))
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Get reads a file. The error wraps [chunk.ErrDamaged] if it is larger than any that weir writes.
func (s *Store) Get(ctx context.Context, group, name string) ([]byte, error) {
	var data []byte
	err := s.others.run(ctx, func() (err error) {
		data, err = read(filepath.Join(s.folder(group), name))
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read a snapshot: %w", err)
	}
	return data, nil
}

// read returns the bytes of a file, unless its size is beyond the bound of its kind.
func read(path string) ([]byte, error) {
	f, err := atomicfile.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if err := chunk.CheckSize(filepath.Base(path), info.Size()); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Dir(path), err)
	}
	data := make([]byte, info.Size())
	n, err := f.ReadAt(data, 0)
	if err != nil && !errors.Is(err, io.EOF) { // the checksum shows if it was cut meanwhile
		return nil, err
	}
	return data[:n], nil
}

// Delete removes files.
func (s *Store) Delete(ctx context.Context, group string, names []string) error {
	folder := s.folder(group)
	return s.others.run(ctx, func() error {
		for _, name := range names {
			if err := os.Remove(filepath.Join(folder, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("remove a snapshot: %w", err)
			}
		}
		return s.sweep(folder)
	})
}

// closeTime is how long Close waits for a file system that hangs.
const closeTime = time.Second

// Close waits until a Put that was given up has removed its files, for a second at most.
func (s *Store) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	_ = s.writing.run(ctx, func() error { return nil }) // that Put has returned the error
	return nil
}
