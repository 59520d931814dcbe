// Package statefile keeps the state of background work in a data directory, so that it outlasts a restart.
//
// Each owner has one file in the folder "state". The file is replaced atomically, has a version and a checksum, and is
// encrypted with the data key. A node works without this state, so errors are logged and never stop it.
//
// A [File] is safe for concurrent use. The package starts no goroutine.
package statefile

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/seal"
)

const (
	folder = "state"
	// headLine is the first line of a file, with the version and the SHA-256 of the content that follows.
	headLine = "weir state file %d %x\n"
	// maxBytes bounds a file. The largest has the hits that a node has admitted in a fault, at about 40 bytes for each bucket.
	maxBytes = 2000 << 20
)

var errTooLarge = fmt.Errorf("a state file has at most %d MiB", maxBytes>>20)

// A Dir is a data directory. The zero Dir keeps nothing.
type Dir struct {
	Path   string
	Keys   *seal.Keys // nil = files are not encrypted
	Logger *slog.Logger
}

// A File holds the state of one owner. The nil File keeps nothing.
type File struct {
	dir     Dir
	name    string
	version uint64

	mu       sync.Mutex        // guards the rest, and the file
	saved    [sha256.Size]byte // the hash of the content on disk
	readOnly bool              // the file needs a newer release or another key
	failing  bool              // the last write failed, and that was logged
}

// File returns the file of a name, or nil if d has no path. version is that of the content's format.
func (d Dir) File(name string, version uint64) *File {
	if d.Path == "" {
		return nil
	}
	return &File{dir: d, name: name, version: version}
}

func (f *File) path() string    { return filepath.Join(f.dir.Path, folder, f.name) }
func (f *File) purpose() string { return folder + "/" + f.name }

// Load calls decode with the saved content, if there is any. Call it before the first Save.
func (f *File) Load(decode func(content []byte) error) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	content, err := f.content()
	if err == nil {
		f.saved, err = sha256.Sum256(content), decode(content)
	}
	_, newer := errors.AsType[*format.NewerError](err)
	f.readOnly = newer || seal.LacksKey(err)
	switch {
	case f.readOnly:
		f.dir.Logger.Warn("a state file cannot be read and is not updated; to start afresh, remove it and restart",
			"file", f.path(), "err", err, condition.UntilRestart)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		f.dir.Logger.Warn("a state file cannot be read and will be replaced", "file", f.path(), "err", err, condition.Event)
	}
}

// content returns what follows the first line, after checking its version and checksum.
func (f *File) content() ([]byte, error) {
	plain, _, err := f.read()
	if err != nil {
		return nil, err
	}
	head, content, _ := bytes.Cut(plain, []byte("\n"))
	var version uint64
	var sum []byte
	_, _ = fmt.Sscanf(string(head), headLine, &version, &sum) // a damaged line fails the checksum
	if err := format.Check(version, f.version); err != nil {
		return nil, err
	}
	if want := sha256.Sum256(content); !bytes.Equal(sum, want[:]) {
		return nil, errors.New("its checksum is wrong")
	}
	return content, nil
}

// read returns the decrypted file, and the id of its key.
func (f *File) read() (plain []byte, key string, err error) {
	in, err := atomicfile.Open(f.path())
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = in.Close() }() // it was only read
	stored, err := io.ReadAll(io.LimitReader(in, maxBytes+1))
	if err != nil {
		return nil, "", err
	}
	if len(stored) > maxBytes {
		return nil, "", errTooLarge
	}
	key, _ = seal.KeyOf(stored) // Open returns the same error
	plain, err = f.dir.Keys.Open(f.purpose(), stored)
	return plain, key, err
}

// Save replaces the content unless it is unchanged, and reports whether it is on disk now.
func (f *File) Save(content []byte) bool {
	if f == nil {
		return false
	}
	sum := sha256.Sum256(content)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.readOnly || sum == f.saved {
		return !f.readOnly
	}
	err := f.write(append(fmt.Appendf(nil, headLine, f.version, sum), content...))
	if err == nil {
		f.saved = sum
		condition.End(f.dir.Logger, f)
	} else if !f.failing {
		f.dir.Logger.Warn("a state file cannot be written", "file", f.path(), "err", err,
			condition.Until(f), condition.Alert("DataDirUnusable"))
	}
	f.failing = err != nil
	return err == nil
}

func (f *File) write(plain []byte) error {
	stored := f.dir.Keys.Seal(f.purpose(), plain)
	if len(stored) > maxBytes {
		return errTooLarge
	}
	err := os.Mkdir(filepath.Dir(f.path()), 0o700)
	if err == nil {
		err = atomicfile.SyncFolder(f.dir.Path)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return atomicfile.Write(f.path(), stored)
}

// Reseal encrypts all state files with the first data key, and removes the temporary files of a killed process. It is
// called before the files are in use. Files that cannot be read are left for [File.Load] to report.
func (d Dir) Reseal() error {
	entries, err := os.ReadDir(filepath.Join(d.Path, folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		f := &File{dir: d, name: e.Name()}
		if filepath.Ext(f.name) == ".tmp" {
			err = errors.Join(err, os.RemoveAll(f.path()))
		} else if plain, key, bad := f.read(); bad == nil && key != d.Keys.First() {
			err = errors.Join(err, f.write(plain))
		}
	}
	return err
}
