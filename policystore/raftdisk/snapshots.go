package raftdisk

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/policystore/datadir"
)

// Snapshots are raft's snapshots in a data directory, encrypted with its data key if it has one. raft sees only
// plain snapshots, and sends those to other nodes.
type Snapshots struct {
	*raft.FileSnapshotStore
	Dir *datadir.Dir
}

func snapshotPurpose(index, term uint64) string {
	return fmt.Sprintf("raft snapshot %d %d", index, term)
}

// Create begins a snapshot.
func (s Snapshots) Create(
	version raft.SnapshotVersion, index, term uint64, servers raft.Configuration, serversIndex uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	if err := s.Dir.BeginSealing(); err != nil {
		return nil, err
	}
	sink, err := s.FileSnapshotStore.Create(version, index, term, servers, serversIndex, transport)
	if err != nil || s.Dir.Keys() == nil {
		return sink, err
	}
	return &sealingSink{SnapshotSink: sink, keys: s.Dir.Keys(), purpose: snapshotPurpose(index, term), plain: new(bytes.Buffer)}, nil
}

// A sealingSink collects a snapshot, and writes it as one envelope.
type sealingSink struct {
	raft.SnapshotSink
	keys    *seal.Keys
	purpose string
	plain   *bytes.Buffer // nil once it is closed: raft closes a sink twice
}

func (s *sealingSink) Write(b []byte) (int, error) {
	if s.plain == nil {
		return 0, os.ErrClosed
	}
	return s.plain.Write(b)
}

func (s *sealingSink) Cancel() error {
	s.plain = nil
	return s.SnapshotSink.Cancel()
}

func (s *sealingSink) Close() error {
	if s.plain == nil {
		return nil
	}
	if _, err := s.SnapshotSink.Write(s.keys.Seal(s.purpose, s.plain.Bytes())); err != nil {
		return errors.Join(err, s.Cancel())
	}
	s.plain = nil
	return s.SnapshotSink.Close()
}

// Open returns a snapshot. The size in its metadata is that of the plain state.
func (s Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, file, err := s.FileSnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	content := bufio.NewReader(file)
	head, _ := content.Peek(seal.HeadBytes) // the store has just read the file
	if key, err := seal.KeyOf(head); key == "" && err == nil {
		return meta, struct {
			io.Reader
			io.Closer
		}{content, file}, nil
	}
	state, err := io.ReadAll(content)
	if err = errors.Join(err, file.Close()); err != nil {
		return nil, nil, err
	}
	if state, err = s.Dir.Keys().Open(snapshotPurpose(meta.Index, meta.Term), state); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", s.stateFile(id), err)
	}
	meta.Size = int64(len(state))
	return meta, io.NopCloser(bytes.NewReader(state)), nil
}

func (s Snapshots) folder() string { return filepath.Join(s.Dir.RaftFolder(), "snapshots") }

func (s Snapshots) stateFile(id string) string { return filepath.Join(s.folder(), id, "state.bin") }

// hasFirstKey reports whether a snapshot is sealed with the first data key.
func (s Snapshots) hasFirstKey(id string) bool {
	f, err := os.Open(s.stateFile(id))
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // only read
	head, _ := io.ReadAll(io.LimitReader(f, int64(seal.HeadBytes)))
	key, _ := seal.KeyOf(head)
	return key == s.Dir.Keys().First()
}

// Reseal rewrites the newest snapshot with the first data key, unless it has that key. It then removes the snapshots
// that have another key or none, and unfinished ones: a node starts only from the newest.
func (s Snapshots) Reseal() error {
	kept, err := s.List()
	if err != nil {
		return err
	}
	if len(kept) > 0 && !s.hasFirstKey(kept[0].ID) {
		if err := s.rewrite(kept[0].ID); err != nil {
			return fmt.Errorf("snapshot %s: %w", kept[0].ID, err)
		}
	}
	entries, err := os.ReadDir(s.folder())
	if err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(s.folder(), e.Name())
		if !strings.HasSuffix(path, unfinished) {
			if !e.IsDir() || s.hasFirstKey(e.Name()) {
				continue
			}
			if err := errors.Join(os.RemoveAll(path+unfinished), atomicfile.Rename(path, path+unfinished)); err != nil {
				return err
			}
			path += unfinished
		}
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return atomicfile.SyncFolder(s.folder())
}

// unfinished ends the name of a snapshot that raft ignores, also if only a part of it gets removed.
const unfinished = ".tmp"

// rewrite writes a second snapshot at the entry of one, and reads it back.
func (s Snapshots) rewrite(id string) error {
	meta, state, err := s.Open(id)
	if err != nil {
		return err
	}
	defer func() { _ = state.Close() }()       // only read
	_, transport := raft.NewInmemTransport("") // only spells addresses
	sink, err := s.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, transport)
	if err != nil {
		return err
	}
	if _, err := io.Copy(sink, state); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	meta.ID = sink.ID()
	return CheckSnapshot(s, meta)
}

// KeepNewest removes all snapshots of a directory but the newest, and returns the index of that one. It also removes the
// earlier ones that raft does not list, because a process was killed while it wrote or removed them.
func KeepNewest(store raft.SnapshotStore, dir *datadir.Dir) (index uint64, err error) {
	all, err := store.List()
	if err != nil || len(all) == 0 {
		return 0, cmp.Or(err, errors.New("there is no snapshot"))
	}
	folder := Snapshots{Dir: dir}.folder()
	entries, err := os.ReadDir(folder)
	for _, e := range entries {
		var term, at uint64
		_, unknown := fmt.Sscanf(e.Name(), "%d-%d-", &term, &at)
		isListed := slices.ContainsFunc(all[1:], func(old *raft.SnapshotMeta) bool { return old.ID == e.Name() })
		if isListed || (unknown == nil && at < all[0].Index) { // raft may be writing a later one
			err = errors.Join(err, os.RemoveAll(filepath.Join(folder, e.Name())))
		}
	}
	return all[0].Index, err
}
