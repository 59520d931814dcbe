package bucket

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/bucket/internal/slots"
)

// The receivers of a partition's changes.
const (
	// Receivers is how many nodes a partition can be copied to at a time: a replica, and the
	// target that is being filled to replace it.
	Receivers = slots.Receivers
	// ColdCopy is one receiver more: the writer of cold copies.
	ColdCopy = slots.ColdCopy
	// LocalCopy is the last receiver: the writer of the copy in the node's data directory.
	LocalCopy = slots.LocalCopy
)

// Capture switches on or off that changes of a partition are remembered for a receiver,
// which is 0, 1, ColdCopy or LocalCopy. When it is switched on, also anew, every bucket counts as changed.
func (s *Store) Capture(partition, receiver int, on bool) {
	p := s.locked(partition)
	defer p.Unlock()
	p.Capture(receiver, on)
}

// Captures reports whether changes of a partition are remembered for a receiver. [Store.Clear] ends that.
func (s *Store) Captures(partition, receiver int) bool {
	p := s.locked(partition)
	defer p.Unlock()
	return p.Captures(receiver)
}

// Changes appends the present state of buckets that changed since receiver last read them,
// and reports whether some are left. It appends at most `most` bytes, more only if a
// single log needs them, which is less than 256 KiB. The first reads after Capture give
// every bucket that is not neutral; when none is left, the receiver has them all.
//
// Logs and lists of permits with more than 256 entries are read at most every 400 ms while
// the partition serves; those that wait do not count as left. Charges go on meanwhile: the
// partition is locked for microseconds at a time. The output of several calls may be
// concatenated.
func (s *Store) Changes(now int64, partition, receiver int, dst []byte, most int) (out []byte, more bool) {
	out, _, more = s.exporter.Changes(&s.partitions[partition].Table, now, receiver, dst, most)
	return out, more
}

// ExpediteLogs lets the next call of Changes for a receiver read the long logs too.
func (s *Store) ExpediteLogs(partition, receiver int) {
	p := s.locked(partition)
	defer p.Unlock()
	p.ExpediteLogs(receiver)
}

// ColdChanges is Changes for the receiver ColdCopy. It also returns for how long the
// buckets that it appended say anything, if they are not charged again. Long logs do not wait.
func (s *Store) ColdChanges(now int64, partition int, dst []byte, most int) (out []byte, lasts time.Duration, more bool) {
	return s.exporter.Changes(&s.partitions[partition].Table, now, ColdCopy, dst, most)
}

// Export returns every bucket of a partition that is not neutral, as sections that [Store.Import] reads.
// It needs no capture. The partition is locked while its buckets are copied, so the result is its state at one
// moment.
func (s *Store) Export(now int64, partition int) (sections [][]byte) {
	return s.partitions[partition].Export(now)
}

// ErrNoRoom is returned by Import if memory has no room for a bucket. The partition then
// lacks buckets: it can only be filled anew.
var ErrNoRoom = slots.ErrNoRoom

// Import gives a partition that is a Shadow the buckets that Changes of another store
// appended. Each replaces the bucket's state as a whole. After an error that wraps
// ErrMalformed nothing of that section was applied, after ErrNoRoom a part of it. It
// stops with an error if the partition is not a Shadow any more.
func (s *Store) Import(partition int, changes []byte) error {
	if err := s.importer.Import(&s.partitions[partition].Table, changes); err != nil {
		return fmt.Errorf("import into partition %d: %w", partition, err)
	}
	return nil
}

// Digest returns how many buckets of a partition are not neutral at a time, which is the
// partition's own as in its Header, and the XOR of their hashes. Two stores that hold the
// same buckets agree in both, in whatever order they came. It means nothing while charges
// change the partition.
func (s *Store) Digest(partition int, at int64) (buckets int, sum uint64) {
	s.sweeper.mu.RLock()
	defer s.sweeper.mu.RUnlock()
	return s.partitions[partition].Digest(at)
}

// Converted reports whether Import has given a Shadow sliding windows in the form of releases up to v0.10.0, which it keeps as
// logs. Its Digest then differs from that of the store which has sent them.
func (s *Store) Converted(partition int) bool {
	p := s.locked(partition)
	defer p.Unlock()
	return p.Converted()
}
