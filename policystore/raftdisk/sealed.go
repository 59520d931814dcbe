package raftdisk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/seal"
)

// NewSealed is New for a Disk that encrypts the data of entries. The checksums cover what is stored, so damage is
// told from a missing key. raft sees only plain entries, and sends those to other nodes.
func NewSealed(store Store, keys *seal.Keys) *Disk {
	d := New(store)
	d.keys = keys
	return d
}

func entryPurpose(l *raft.Log) string {
	return fmt.Sprintf("raft entry %d %d %d", l.Index, l.Term, uint8(l.Type))
}

// sealed returns entries as they are stored. raft goes on using those that it has passed in.
func (d *Disk) sealed(logs []*raft.Log) []*raft.Log {
	if d.keys == nil {
		return logs
	}
	stored := make([]*raft.Log, len(logs))
	for i, l := range logs {
		stored[i] = new(*l)
		stored[i].Data = d.keys.Seal(entryPurpose(l), l.Data)
	}
	return stored
}

// unseal decrypts an entry whose checksum is right.
func (d *Disk) unseal(l *raft.Log) (err error) {
	l.Data, err = d.keys.Open(entryPurpose(l), l.Data)
	if errors.Is(err, seal.ErrDamaged) {
		return &DamagedError{fmt.Sprintf("entry %d", l.Index), err.Error()}
	}
	return err
}

// keyName is the key under which a log keeps the id of the data key that its file has had from the beginning.
const keyName = "WeirDataKey"

// copyBatch is how many entries Replace writes at once: one may have 4 MiB.
const copyBatch = 16

// Reseal calls [Replace] unless the file of a log has only known the first data key. In either case it closes the log.
func Reseal(old Bolt, covered uint64) error {
	if id, _ := NewSealed(old, old.Dir.Keys()).Get([]byte(keyName)); string(id) == old.Dir.Keys().First() {
		return errors.Join(removeCopy(old), old.Close())
	}
	return Replace(old, covered)
}

// removeCopy removes the unfinished copy of a log, which a process that was killed has left.
func removeCopy(log Bolt) error {
	if err := os.Remove(log.Dir.RaftLog() + ".new"); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Replace replaces the file of a log by a copy, which lacks the old bytes that free pages keep. The log must have passed
// [Disk.Check] with covered. Replace closes it. If the process dies meanwhile, the old or the new file is there, and neither
// counts as restored because of it.
func Replace(old Bolt, covered uint64) (err error) {
	defer func() { err = errors.Join(err, old.Close()) }()
	path := old.Dir.RaftLog()
	next, from := path+".new", NewSealed(old, old.Dir.Keys())
	if err := removeCopy(old); err != nil {
		return err
	}
	if err := from.copyTo(next, covered); err != nil {
		_ = os.Remove(next) // else the next start does
		return err
	}
	// The mark names the old file. A log without a mark is taken as it is, and the file restored stays if it exists.
	if err := errors.Join(old.Close(), os.Remove(old.Mark.path), atomicfile.SyncFolder(filepath.Dir(path))); err != nil {
		return err
	}
	return atomicfile.Commit(next, path)
}

// copyTo writes all that the disk holds to a new file, and reads it back.
func (d *Disk) copyTo(path string, covered uint64) (err error) {
	file, err := raftboltdb.New(raftboltdb.Options{Path: path, NoSync: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	to := NewSealed(Bolt{BoltStore: file}, d.keys)
	if err := d.copyEntries(to, covered); err != nil {
		return err
	}
	for _, key := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} {
		value, err := d.Get([]byte(key))
		if err == nil {
			err = to.Set([]byte(key), value)
		}
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
	}
	return errors.Join(
		to.Set([]byte(format.LogKey), binary.BigEndian.AppendUint64(nil, format.Log)), to.Set([]byte(keyName), []byte(d.keys.First())),
		to.Check(covered), file.Sync(),
	)
}

func (d *Disk) copyEntries(to *Disk, covered uint64) error {
	first, err := d.FirstIndex()
	if err != nil {
		return err
	}
	last, err := d.LastIndex()
	if err != nil {
		return err
	}
	var batch []*raft.Log
	for i := first; i <= last && i > 0; i++ {
		entry := new(raft.Log)
		if err := d.GetLog(i, entry); errors.Is(err, raft.ErrLogNotFound) && i <= covered {
			continue
		} else if err != nil {
			return err
		}
		if batch = append(batch, entry); len(batch) == copyBatch {
			if err := to.StoreLogs(batch); err != nil {
				return err
			}
			batch = nil
		}
	}
	return to.StoreLogs(batch)
}
