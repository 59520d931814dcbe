package migrate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/raftdisk"
	"github.com/weir-io/weir/policystore/raftnet"
	"github.com/weir-io/weir/policystore/state"
)

// The keys of raft's term and vote.
const (
	termKey      = "CurrentTerm"
	voteTermKey  = "LastVoteTerm"
	candidateKey = "LastVoteCand"
)

// withChecksums returns a store as a log of format 2.
func withChecksums(store *raftboltdb.BoltStore) *raftdisk.Disk { return raftdisk.New(unprobed{store}) }

// An unprobed store is one whose failed writes are not retried.
type unprobed struct{ *raftboltdb.BoltStore }

func (unprobed) Probe() error { return errors.ErrUnsupported }

// readLog calls read with the log at a path, which is not changed.
func readLog(path string, read func(*raftboltdb.BoltStore) error) (err error) {
	defer func() {
		if r := recover(); r != nil { // the store trusts what it reads
			err = fmt.Errorf("it is damaged: %v", r)
		}
	}()
	if err := raftdisk.CheckFile(path); err != nil {
		return err
	}
	log, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: time.Second}})
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // only read
	return read(log)
}

// logVersion returns the format of the log at a path, 0 if there is no log. Logs of 0215ba2 and 6bfe06e do
// not name theirs. Format 1 has no checksums, and one damaged place does not make a log look like that.
func logVersion(path string) (version uint64, err error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	err = readLog(path, func(log *raftboltdb.BoltStore) (err error) {
		version, err = withChecksums(log).GetUint64([]byte(format.LogKey))
		if !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
		var first raft.Log
		index, err := log.FirstIndex()
		if err == nil && index > 0 {
			err = log.GetLog(index, &first)
		}
		version = 2
		if term, _ := log.Get([]byte(termKey)); len(term) == 8 && len(first.Extensions) == 0 {
			version = 1
		}
		return err
	})
	return version, err
}

// migrateLog replaces a log of format 1, which goes on from a snapshot.
func migrateLog(dir *datadir.Dir, from snapshot) error {
	path := dir.RaftLog()
	next := path + ".new"
	err := readLog(path, func(old *raftboltdb.BoltStore) error { return writeLog(next, old, from) })
	if err == nil {
		// A release that took this log for damaged may have run without it since, and noted that.
		err = dir.SetVotes(true)
	}
	if err == nil {
		err = dir.MarkMigrated() // from here on 0215ba2, which would misread the new log, refuses the directory
	}
	if err != nil {
		_ = os.Remove(next) // the next try would remove it too
		return fmt.Errorf("%w: the log is left as it is; make room on the disk if it is full, "+
			"or restore the directory from a backup if it is damaged", err)
	}
	return atomicfile.Commit(next, path)
}

// writeLog writes the successor of a log of format 1 to a path, and reads it back.
func writeLog(path string, old *raftboltdb.BoltStore, from snapshot) (err error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) { // of a process that was killed
		return err
	}
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, NoSync: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	disk := withChecksums(store)
	if err := copyEntries(disk, old, from); err != nil {
		return err
	}
	for _, key := range []string{termKey, voteTermKey, candidateKey} {
		value, err := old.Get([]byte(key))
		if err == nil {
			err = disk.Set([]byte(key), value)
		}
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
	}
	return errors.Join(NameLogFormat(store), disk.Check(from.Index), store.Sync())
}

// NameLogFormat notes in a log of this release which format it has, unless it says so already.
func NameLogFormat(store *raftboltdb.BoltStore) error {
	log := withChecksums(store)
	if _, err := log.GetUint64([]byte(format.LogKey)); !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return err
	}
	return log.Set([]byte(format.LogKey), binary.BigEndian.AppendUint64(nil, format.Log))
}

// copyEntries translates the entries after a snapshot. Earlier ones are left out, because what an entry did
// depends on the state before it; a follower that lacks them gets the snapshot.
func copyEntries(to, old raft.LogStore, from snapshot) error {
	st, err := from.decode()
	if err != nil {
		return fmt.Errorf("snapshot %s: %w", from.ID, err)
	}
	last, err := old.LastIndex()
	if err != nil {
		return err
	}
	for index := from.Index + 1; index <= last; index++ {
		var entry raft.Log
		if err := old.GetLog(index, &entry); err != nil {
			return fmt.Errorf("read entry %d: %w", index, err)
		}
		switch entry.Type {
		case raft.LogConfiguration:
			entry.Data = raft.EncodeConfiguration(named(raft.DecodeConfiguration(entry.Data)))
		case raft.LogCommand:
			if entry.Data, err = translateCommand(st, entry.Data); err != nil {
				return fmt.Errorf("entry %d is damaged: %w", index, err)
			}
			if entry.Data == nil {
				entry.Type = raft.LogNoop
				break
			}
			st, _ = st.Apply(state.Position{Index: index, Term: entry.Term}, entry.Data) // what is refused was refused then
		}
		if err := to.StoreLog(&entry); err != nil {
			return err
		}
	}
	return nil
}

// named returns a configuration whose addresses name their servers, so that no other node answers for one.
func named(c raft.Configuration) raft.Configuration {
	c = c.Clone()
	for i, s := range c.Servers {
		c.Servers[i].Address = raftnet.Named(string(s.ID), raftnet.Unnamed(s.Address))
	}
	return c
}
