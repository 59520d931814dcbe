package gossipkeys

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/internal/security/keyring"
)

// watchEvery is the time between two readings of the file.
const watchEvery = 500 * time.Millisecond

// A File is the gossip keys of one node. Several nodes may have one path.
type File struct {
	path string
	log  *slog.Logger
	keys atomic.Pointer[[]keyring.Key] // stored under mu; never empty

	mu       sync.Mutex // held while the file is read or written
	bad      string     // guarded by mu; the last error that was logged, empty while the file is good
	rotation string     // guarded by mu; id of the only rotation that may change the file
}

// Open reads a file of keys.
func Open(path string, log *slog.Logger) (*File, error) {
	keys, err := keyring.Read(path)
	if err != nil {
		return nil, err
	}
	return Resume(path, keys, log), nil
}

// Resume returns a File that begins with keys which were read earlier. If path is empty, the keys never change.
func Resume(path string, keys []keyring.Key, log *slog.Logger) *File {
	f := &File{path: path, log: log}
	f.keys.Store(&keys)
	return f
}

// Keys returns the last good keys, of which the first encrypts. The caller must not change them.
func (f *File) Keys() []keyring.Key { return *f.keys.Load() }

// Watch follows the file until ctx ends. It returns at once for a pipe, which can be read only once.
func (f *File) Watch(ctx context.Context) {
	if f.path != "" && !filepoll.Irregular(f.path) {
		await.Loop(ctx, clock.Beat, watchEvery, f.reload)
	}
}

// reload puts the file's keys in force, or logs once why it cannot.
func (f *File) reload() {
	f.mu.Lock()
	defer f.mu.Unlock()
	keys, err := f.read()
	switch {
	case err == nil:
		condition.End(f.log, f)
		f.useLocked(keys)
	case err.Error() != f.bad:
		f.bad = err.Error()
		f.log.Error("the file of --gossip-keys cannot be used: the last good keys stay active", "err", err, condition.Until(f))
	}
}

func (f *File) read() ([]keyring.Key, error) {
	if filepoll.Irregular(f.path) {
		return nil, fmt.Errorf("%s is not a regular file", f.path)
	}
	return keyring.Read(f.path)
}

func (f *File) useLocked(keys []keyring.Key) {
	old := f.Keys()
	if f.bad == "" && slices.Equal(keys, old) {
		return
	}
	f.bad = ""
	f.keys.Store(&keys)
	f.log.Info("gossip keys loaded", "file", f.path, "keys", len(keys), "first_changed", keys[0] != old[0])
}

// stage returns the file that the path leads to, and a temporary one beside it with a text. It fails if the file is
// read-only, although it could be replaced.
func (f *File) stage(text []byte) (target, temp string, err error) {
	if target, err = filepath.EvalSymlinks(f.path); err != nil {
		return "", "", err
	}
	present, err := os.OpenFile(target, os.O_WRONLY, 0)
	if err != nil {
		return "", "", err
	}
	info, err := present.Stat()
	if err = errors.Join(err, present.Close()); err != nil {
		return "", "", err
	}
	if info.Mode()&0o222 == 0 { // root may open it all the same
		return "", "", fmt.Errorf("%s is read-only", target)
	}
	temp, err = atomicfile.StageShared(target, text, 0o600)
	return target, temp, err
}

// writable returns why write would fail, as far as that shows without a change.
func (f *File) writable() error {
	_, temp, err := f.stage(nil)
	if err != nil {
		return err
	}
	return os.Remove(temp)
}

// write replaces the file atomically and durably.
func (f *File) write(keys []keyring.Key) error {
	target, temp, err := f.stage(keyring.Text(keys...))
	if err != nil {
		return err
	}
	return atomicfile.Commit(temp, target)
}
