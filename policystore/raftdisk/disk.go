// Package raftdisk keeps raft's log on a disk that may be damaged, hang, or take no write.
//
// Everything is written with a checksum that is compared when it is read, and the structure of the
// file is checked before it is opened. A [Disk] knows how its writes go; what follows from that is
// for its owner to decide. It is safe for concurrent use and starts no goroutine.
package raftdisk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/policystore/boltfile"
	"github.com/weir-io/weir/policystore/datadir"
)

// A Disk keeps raft's log and vote in a store on disk. Everything is written with a
// checksum, which is compared when it is read. A Disk knows whether its writes hang or fail:
// raft itself would go on leading without being able to write.
//
// The checksum of an entry covers index, term, type and data. It lies in the entry's
// extensions, so it also travels to other nodes, which replace it by an equal one.
type Disk struct {
	// swapping is held for reading during each call of the store, and for writing while the store is replaced.
	swapping sync.RWMutex
	store    Store
	keys     *seal.Keys // nil = entries are stored as they are
	end      chan struct{}

	mu     sync.Mutex
	writes uint64   // guarded by mu; how many began
	open   []uint64 // guarded by mu; numbers of those that have not returned, the oldest first
	failed error    // guarded by mu; what the write that returned last gave
}

// A Store is the storage underneath a Disk. Bolt implements it.
type Store interface {
	raft.LogStore
	raft.StableStore
	Probe() error // returns why the disk takes no write
}

// A Bolt is a raft-boltdb in a data directory.
type Bolt struct {
	*raftboltdb.BoltStore
	Dir  *datadir.Dir
	Mark *Mark
}

// StoreLogs appends entries and moves the mark to the last one.
func (b Bolt) StoreLogs(logs []*raft.Log) error {
	err := b.withReserve(func() error { return b.BoltStore.StoreLogs(logs) })
	if err == nil && len(logs) > 0 && b.Mark != nil {
		b.Mark.move(logs[len(logs)-1].Index)
	}
	return err
}

// Set stores a value, such as the term or the vote.
func (b Bolt) Set(key, value []byte) error {
	return b.withReserve(func() error { return b.BoltStore.Set(key, value) })
}

// withReserve runs a write. If the disk is full, it frees the directory's reserve and tries once more.
func (b Bolt) withReserve(write func() error) error {
	err := write()
	if atomicfile.DiskFull(err) && b.Dir != nil && b.Dir.FreeReserve() {
		return write()
	}
	return err
}

// DeleteRange deletes entries, which may be the last ones.
func (b Bolt) DeleteRange(first, last uint64) error {
	b.Mark.move(0)
	if err := b.BoltStore.DeleteRange(first, last); err != nil {
		return err
	}
	end, err := b.LastIndex()
	b.Mark.move(end)
	return err
}

// Probe writes a file beside the log.
func (b Bolt) Probe() error { return b.Dir.Probe() }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const (
	sumSize = crc32.Size
	// termRetry is the interval at which a failed write of the term is retried. raft panics if such a
	// write returns an error.
	termRetry = 100 * time.Millisecond
)

// A DamagedError says what of the log on disk is not what was written.
type DamagedError struct{ at, why string }

func (e *DamagedError) Error() string { return "raft.db is damaged at " + e.at + ": " + e.why }

const wrongSum = "its checksum is wrong"

// New returns a Disk on a store.
func New(store Store) *Disk { return &Disk{store: store, end: make(chan struct{})} }

// Close stops the retries of failed writes. raft's connections are closed by then, so no other node
// learns of a term or vote that was not written.
func (d *Disk) Close() { close(d.end) }

// write runs a write and remembers how it went.
func (d *Disk) write(f func() error) error {
	d.mu.Lock()
	d.writes++
	number := d.writes
	d.open = append(d.open, number)
	d.mu.Unlock()
	d.swapping.RLock()
	err := f()
	d.swapping.RUnlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open, d.failed = slices.DeleteFunc(d.open, func(n uint64) bool { return n == number }), err
	return err
}

// Writes returns the number of the oldest write that has not returned, 0 if there is none,
// and what the one that returned last gave.
func (d *Disk) Writes() (writing uint64, failed error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.open) > 0 {
		writing = d.open[0]
	}
	return writing, d.failed
}

// Retry finds out whether a disk that failed takes writes again.
func (d *Disk) Retry() error { return d.write(func() error { return d.store.Probe() }) }

// Swap replaces the store by the one that next returns, unless that is nil. All other calls wait meanwhile.
func (d *Disk) Swap(next func() (Store, error)) error {
	d.swapping.Lock()
	defer d.swapping.Unlock()
	store, err := next()
	if store != nil {
		d.store = store
	}
	return err
}

func entrySum(l *raft.Log) []byte {
	h := crc32.New(castagnoli)
	var head [17]byte
	binary.BigEndian.PutUint64(head[:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	_, _ = h.Write(head[:]) // a hash returns no error
	_, _ = h.Write(l.Data)
	return h.Sum(nil)
}

// StoreLogs writes entries with their checksums.
func (d *Disk) StoreLogs(logs []*raft.Log) error {
	logs = d.sealed(logs)
	for _, l := range logs {
		l.Extensions = entrySum(l)
	}
	return d.write(func() error { return d.store.StoreLogs(logs) })
}

// StoreLog writes one entry.
func (d *Disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

// GetLog reads an entry and compares its checksum.
func (d *Disk) GetLog(index uint64, l *raft.Log) (err error) {
	defer recovered(fmt.Sprintf("entry %d", index), &err)
	d.swapping.RLock()
	defer d.swapping.RUnlock()
	*l = raft.Log{}
	err = d.store.GetLog(index, l)
	switch {
	case errors.Is(err, raft.ErrLogNotFound):
		return err
	case err != nil:
		return &DamagedError{fmt.Sprintf("entry %d", index), err.Error()}
	case l.Index != index, string(l.Extensions) != string(entrySum(l)):
		return &DamagedError{fmt.Sprintf("entry %d", index), wrongSum}
	}
	return d.unseal(l)
}

// FirstIndex returns the index of the oldest entry, 0 if there is none.
func (d *Disk) FirstIndex() (uint64, error) {
	d.swapping.RLock()
	defer d.swapping.RUnlock()
	return d.store.FirstIndex()
}

// LastIndex returns the index of the newest entry, 0 if there is none.
func (d *Disk) LastIndex() (uint64, error) {
	d.swapping.RLock()
	defer d.swapping.RUnlock()
	return d.store.LastIndex()
}

// DeleteRange deletes entries.
func (d *Disk) DeleteRange(first, last uint64) error {
	return d.write(func() error { return d.store.DeleteRange(first, last) })
}

func valueSum(key, value []byte) []byte {
	h := crc32.New(castagnoli)
	_, _ = h.Write(key) // a hash returns no error
	_, _ = h.Write(value)
	return h.Sum(nil)
}

// Set writes a value with its checksum.
func (d *Disk) Set(key, value []byte) error {
	sealed := append(append(make([]byte, 0, len(value)+sumSize), value...), valueSum(key, value)...)
	return d.write(func() error { return d.store.Set(key, sealed) })
}

// Get reads a value and compares its checksum.
func (d *Disk) Get(key []byte) ([]byte, error) {
	d.swapping.RLock()
	defer d.swapping.RUnlock()
	sealed, err := d.store.Get(key)
	if err != nil {
		return nil, err // raft compares the text of one that says there is no such key
	}
	value := sealed[:max(0, len(sealed)-sumSize)]
	if string(sealed[len(value):]) != string(valueSum(key, value)) {
		return nil, &DamagedError{"the value of " + string(key), wrongSum}
	}
	return value, nil
}

// SetUint64 writes a number: raft's term, or the term of its vote. It tries until the disk
// takes it or the disk is closed.
func (d *Disk) SetUint64(key []byte, n uint64) error {
	for {
		err := d.Set(key, binary.BigEndian.AppendUint64(nil, n))
		if err == nil {
			return nil
		}
		again := time.NewTimer(termRetry)
		select {
		case <-again.C:
		case <-d.end:
			again.Stop()
			return nil
		}
	}
}

// GetUint64 reads what SetUint64 wrote.
func (d *Disk) GetUint64(key []byte) (uint64, error) {
	value, err := d.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, &DamagedError{"the value of " + string(key), "it is no number"}
	}
	return binary.BigEndian.Uint64(value), nil
}

// Check reads and verifies all that the disk holds. Entries up to covered, the index of the newest
// snapshot, may be missing: raft keeps the old entries of a node that catches up by a snapshot.
func (d *Disk) Check(covered uint64) (err error) {
	defer recovered("its index", &err)
	first, err := d.FirstIndex()
	if err != nil {
		return err
	}
	last, err := d.LastIndex()
	if err != nil {
		return err
	}
	if last < first {
		return &DamagedError{"its index", "the last entry lies before the first"}
	}
	if first > covered+1 {
		return &DamagedError{fmt.Sprintf("entry %d", covered+1), "it is missing, and the snapshot that replaced it is lost or damaged"}
	}
	for i := first; i <= last && i > 0; i++ {
		if err := d.GetLog(i, new(raft.Log)); errors.Is(err, raft.ErrLogNotFound) {
			if i > covered {
				return &DamagedError{fmt.Sprintf("entry %d", i), "it is missing"}
			}
		} else if err != nil {
			return err
		}
	}
	for _, key := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand", format.LogKey} {
		if _, err := d.Get([]byte(key)); err != nil && err.Error() != "not found" {
			return err
		}
	}
	return nil
}

// CheckSnapshot returns what is damaged in a snapshot that a store has listed. raft would fall back
// to an older one, and panic if the entries after that are gone.
func CheckSnapshot(store raft.SnapshotStore, meta *raft.SnapshotMeta) error {
	if !strings.HasPrefix(meta.ID, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) { // the metadata has no checksum
		return fmt.Errorf("snapshot %s is damaged: its metadata names term %d and entry %d", meta.ID, meta.Term, meta.Index)
	}
	_, state, err := store.Open(meta.ID) // compares the checksum
	if seal.LacksKey(err) {
		return err
	}
	if err != nil {
		return fmt.Errorf("snapshot %s is damaged: %w", meta.ID, err)
	}
	return state.Close()
}

// CheckFile returns what is damaged in the structure of a log's file.
func CheckFile(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // only read
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return boltfile.Check(f, info.Size())
}

// recovered turns a panic of the store into an error: it trusts what it reads.
func recovered(at string, err *error) {
	if r := recover(); r != nil {
		*err = &DamagedError{at, fmt.Sprintf("a page cannot be read: %v", r)}
	}
}
