// Package dirfiles treats the files of a data directory as the operating system sees them: their lock, their owner,
// whether they are still there, and a copy of them for dry runs. Package datadir knows what they hold.
//
// All functions are safe for concurrent use, and start no goroutine.
package dirfiles

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The entries that this package needs by name.
const (
	metaFile   = "node.json"
	lockFile   = "lock"
	raftFolder = "raft"
)

// ServiceFile describes the service that uses a default data directory.
const ServiceFile = "service.json"

// clusterState are the entries from which a recovery reads the state of the cluster.
var clusterState = []string{metaFile, raftFolder, "last-good", "recovery", "superseded"}

// ownEntries are the files and folders that weir makes in a data directory.
var ownEntries = append([]string{
	lockFile, "activating", "crash", "counts", "stats", "state", "reserve", "probe", "audit.jsonl", "audit.mark", "access.jsonl", ServiceFile,
}, clusterState...)

// walkOwn calls visit for the entries that weir has made, with their temporary and rotated files, and for all that is in
// its folders. It follows no symbolic link, and skips what it cannot read.
func walkOwn(dir fs.FS, visit func(name string, info fs.FileInfo) error) error {
	return fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return nil //nolint:nilerr // the folder itself was visited
		}
		top, _, _ := strings.Cut(name, "/")
		own := slices.ContainsFunc(ownEntries, func(e string) bool { return top == e || strings.HasPrefix(top, e+".") })
		rotatedAudit := strings.HasPrefix(top, "audit-") && strings.HasSuffix(top, ".jsonl")
		own = own || rotatedAudit
		if !own && entry.IsDir() {
			return fs.SkipDir
		}
		info, err := entry.Info()
		if !own || err != nil {
			return nil //nolint:nilerr // the file was removed meanwhile
		}
		return visit(name, info)
	})
}

// InUse reports whether a process holds the lock of a data directory.
func InUse(path string) bool {
	lock, err := os.Open(filepath.Join(path, lockFile))
	if err != nil {
		return false
	}
	defer func() { _ = lock.Close() }() // only read
	defer Unlock(lock)
	return errors.Is(TryLock(lock), ErrLocked)
}

// CopyState copies the cluster's state from the data directory of a stopped node into an empty folder. It writes nothing
// to the data directory, and holds its lock meanwhile.
func CopyState(path, to string) error {
	if err := CheckAccess(path, false); err != nil {
		return err
	}
	if lock, err := os.Open(filepath.Join(path, lockFile)); err == nil {
		defer func() { _ = lock.Close() }() // only read
		if errors.Is(TryLock(lock), ErrLocked) {
			holder, _ := io.ReadAll(io.LimitReader(lock, 32)) // empty if it cannot be read
			return fmt.Errorf("data dir %s is in use by process %s: stop it first", path, strings.TrimSpace(string(holder)))
		}
		defer Unlock(lock)
	}
	for _, name := range clusterState {
		from := filepath.Join(path, name)
		info, err := os.Stat(from)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err == nil && info.IsDir():
			err = os.CopyFS(filepath.Join(to, name), os.DirFS(from))
		case err == nil:
			err = copyFile(from, filepath.Join(to, name))
		}
		if err != nil {
			return fmt.Errorf("a dry run reads a copy of %s: %w: if there is no room for it, set TMPDIR", from, err)
		}
	}
	return nil
}

func copyFile(from, to string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, content, 0o600)
}
