package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/statefile"
)

// sealedFiles are the files beside raft's folder that a data key encrypts. The others hold only names and numbers.
var sealedFiles = []string{bundleFile, recoveryFile, countsFile, statsFile}

// leftovers are what a process that was killed may have left of those files.
var leftovers = []string{bundleFile + ".tmp", recoveryFile + ".tmp", countsFile + ".tmp", countsFile + ".new", statsFile + ".tmp"}

// checkKeys refuses a directory that needs a key which is not given. It writes nothing, and leaves damage to the
// readers of the files.
func checkKeys(path string, keys *seal.Keys) error {
	for _, name := range sealedFiles {
		file := filepath.Join(path, name)
		id, err := keyOfFile(file)
		if err == nil {
			err = keys.Need(id)
		}
		if err != nil && !errors.Is(err, seal.ErrDamaged) {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	var m meta
	raw, _ := smallfile.Read(filepath.Join(path, metaFile)) // open reports it
	_ = json.Unmarshal(raw, &m)
	for id := range strings.FieldsSeq(m.DataKeys) {
		if err := keys.Need(id); err != nil {
			return fmt.Errorf("data dir %s, by its %s: %w", path, metaFile, err)
		}
	}
	return nil
}

// keyOfFile is [seal.KeyOf] for a file. One that cannot be read counts as plain.
func keyOfFile(path string) (string, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return "", nil
	}
	f, err := os.Open(path) //nolint:gosec // a file of the data directory
	if err != nil {
		return "", nil
	}
	defer func() { _ = f.Close() }() // only read
	head, _ := io.ReadAll(io.LimitReader(f, int64(seal.HeadBytes)))
	return seal.KeyOf(head)
}

// Keys returns the data keys that the directory was opened with, nil for none.
func (d *Dir) Keys() *seal.Keys { return d.keys }

// BeginSealing notes that the directory needs the first data key, if there is one. It is called before anything is
// sealed with that key. From then on, releases that know no data keys refuse the directory.
func (d *Dir) BeginSealing() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.keys == nil || slices.Contains(strings.Fields(d.meta.DataKeys), d.keys.First()) {
		return nil
	}
	return d.saveKeys(strings.TrimSpace(d.keys.First() + " " + d.meta.DataKeys))
}

// saveKeys notes which keys the directory needs. d.mu is held.
func (d *Dir) saveKeys(ids string) error {
	next := d.meta
	next.DataKeys, next.Refusal = ids, "release v0.2.0 cannot read this encrypted directory"
	if err := d.save(next); err != nil {
		return fmt.Errorf("data dir %s: record its data key: %w", d.path, err)
	}
	return nil
}

// FinishSealing rewrites the bundle, the local copy of counts and the statistics with the first data key, and notes that
// the directory needs no other. It is called after BeginSealing, once raft's folder needs no other either, and before
// those files are in use.
func (d *Dir) FinishSealing() error {
	for _, name := range leftovers {
		if err := os.Remove(filepath.Join(d.path, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := (statefile.Dir{Path: d.path, Keys: d.keys}).Reseal(); err != nil {
		return err
	}
	if err := errors.Join(d.resealBundle(), d.resealStream(countsFile, seal.Counts), d.resealStream(statsFile, seal.Stats)); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if only := d.keys.First(); d.meta.DataKeys != only {
		return d.saveKeys(only)
	}
	return nil
}

func (d *Dir) resealBundle() error {
	if id, _ := keyOfFile(d.BundleFile()); id == d.keys.First() {
		return nil
	}
	bundle, err := d.Bundle()
	if errors.Is(err, seal.ErrDamaged) {
		return nil // its reader reports that, and the log replaces it
	}
	if bundle == nil || err != nil {
		return err
	}
	return d.SaveBundle(bundle)
}

func (d *Dir) resealStream(name, purpose string) error {
	path := filepath.Join(d.path, name)
	if id, _ := keyOfFile(path); id == d.keys.First() {
		return nil
	}
	old, err := os.Open(path) //nolint:gosec // a file of the data directory
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = old.Close() }() // only read
	temp, err := atomicfile.Stage(path, func(to io.Writer) error {
		return errors.Join(d.keys.Rewrite(purpose, to, old), old.Close()) // Windows replaces no open file
	})
	if err != nil {
		return err
	}
	return atomicfile.Commit(temp, path)
}

// readSealed returns the content of one of sealedFiles, nil if there is no such file.
func (d *Dir) readSealed(name string) ([]byte, error) {
	path := filepath.Join(d.path, name)
	raw, err := os.ReadFile(path) //nolint:gosec // a file of the data directory
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if raw, err = d.keys.Open(name, raw); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return raw, nil
}

// writeSealed replaces one of sealedFiles.
func (d *Dir) writeSealed(name string, content []byte) error {
	if err := d.BeginSealing(); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(d.path, name), d.keys.Seal(name, content))
}
