// Package spending holds the checkpoints of prepaid balances: what each bucket had spent a short time ago. The replicated
// log carries them, so every node has them. They stand in for a count that a node does not have: see docs/adr/0065.
//
// A [Table] is immutable, and the nil Table is empty. The package is pure.
package spending

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/weir-io/weir/internal/billing/rowname"
)

const (
	// Partitions is the number of slices of the key space.
	Partitions = 1024
	// maxInPartition bounds the entries of one partition, and so those of a table at about four million.
	maxInPartition = 4096
	// maxHits is above anything that a bucket counts.
	maxHits = 1 << 51
)

// A Bucket is the name of a bucket.
type Bucket struct{ Hi, Lo uint64 }

// A Limit tells the entries of different limits apart, for sums. Two limits may have the same one by chance.
type Limit uint32

// LimitOf returns the Limit that belongs to the upper half of a rule's hash.
func LimitOf(hashHi uint64) Limit { return Limit(hashHi % (1 << rowname.SeriesBits)) }

// An Entry is what one region has spent of one bucket.
type Entry struct {
	Bucket Bucket
	// Region is the id of another region, or 0 for this one.
	Region uint64
	// Hits is what was spent. An entry of 0 hits removes the earlier one from a table.
	Hits      int64
	Limit     Limit
	Partition uint16
}

// Compare orders the entries of one partition.
func Compare(a, b Entry) int {
	return cmp.Or(cmp.Compare(a.Bucket.Hi, b.Bucket.Hi), cmp.Compare(a.Bucket.Lo, b.Bucket.Lo), cmp.Compare(a.Region, b.Region))
}

// A Table has the newest entry of each bucket and region that has spent something.
type Table struct {
	// partitions has the entries of each partition, sorted by Compare.
	partitions [Partitions][]Entry
}

// In returns the entries of a partition, sorted by Compare. The caller must not change them.
func (t *Table) In(partition int) []Entry {
	if t == nil {
		return nil
	}
	return t.partitions[partition]
}

// Spent returns what this region has spent of a bucket, and what all other regions have.
func (t *Table) Spent(partition int, bucket Bucket) (here, elsewhere int64) {
	entries := t.In(partition)
	i, _ := slices.BinarySearchFunc(entries, Entry{Bucket: bucket}, Compare)
	for ; i < len(entries) && entries[i].Bucket == bucket; i++ {
		if entries[i].Region == 0 {
			here = entries[i].Hits
		} else {
			elsewhere += entries[i].Hits
		}
	}
	return here, elsewhere
}

// Sum returns the hits of the entries of a limit, in the regions that counts accepts. It stops growing at 2^62.
func (t *Table) Sum(limit Limit, counts func(region uint64) bool) (hits int64) {
	for p := range Partitions {
		for _, e := range t.In(p) {
			if e.Limit == limit && counts(e.Region) {
				hits = min(hits+e.Hits, 1<<62)
			}
		}
	}
	return hits
}

// With returns the table after some entries. It shares the partitions that they leave alone. A partition that is full
// takes no further bucket.
func (t *Table) With(changes []Entry) *Table {
	next := new(Table)
	if t != nil {
		*next = *t
	}
	var copied [Partitions]bool
	for _, e := range changes {
		entries := next.partitions[e.Partition]
		if !copied[e.Partition] {
			entries, copied[e.Partition] = slices.Clone(entries), true
		}
		switch i, found := slices.BinarySearchFunc(entries, e, Compare); {
		case found && e.Hits == 0:
			entries = slices.Delete(entries, i, i+1)
		case found:
			entries[i] = e
		case e.Hits != 0 && len(entries) < maxInPartition:
			entries = slices.Insert(entries, i, e)
		}
		next.partitions[e.Partition] = entries
	}
	return next
}

// Changes returns the entries that bring a partition up to date with those of its owner, which are sorted by Compare. If
// the owner's are complete, a bucket that they lack has spent nothing. Otherwise it keeps its entry.
func (t *Table) Changes(partition int, owners []Entry, complete bool) (changes []Entry) {
	known := t.In(partition)
	for _, e := range known {
		if _, found := slices.BinarySearchFunc(owners, e, Compare); !found && complete {
			e.Hits = 0
			changes = append(changes, e)
		}
	}
	room := maxInPartition - len(known)
	for _, e := range owners {
		switch i, found := slices.BinarySearchFunc(known, e, Compare); {
		case found && known[i].Hits != e.Hits:
			changes = append(changes, e)
		case !found && e.Hits != 0 && room > 0:
			changes, room = append(changes, e), room-1
		}
	}
	return changes
}

// Append appends the encoding of some entries. Each is its bucket in 16 bytes, and then its partition, limit, region and
// hits as varints.
func Append(b []byte, entries []Entry) []byte {
	for _, e := range entries {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, e.Bucket.Hi), e.Bucket.Lo)
		for _, n := range [...]uint64{uint64(e.Partition), uint64(e.Limit), e.Region, uint64(e.Hits)} {
			b = binary.AppendUvarint(b, n)
		}
	}
	return b
}

var errMalformed = errors.New("a checkpoint of balances is cut short, or has a number that is out of range")

// Read reads what Append has written.
func Read(b []byte) (entries []Entry, err error) {
	const bucketBytes = 16
	for len(b) > 0 {
		if len(b) < bucketBytes {
			return nil, errMalformed
		}
		bucket := Bucket{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
		b = b[bucketBytes:]
		var numbers [4]uint64
		for i := range numbers {
			n, size := binary.Uvarint(b)
			if size <= 0 {
				return nil, errMalformed
			}
			numbers[i], b = n, b[size:]
		}
		partition, limit, region, hits := numbers[0], numbers[1], numbers[2], numbers[3]
		if partition >= Partitions || limit >= 1<<rowname.SeriesBits || hits > maxHits {
			return nil, errMalformed
		}
		entries = append(entries, Entry{Bucket: bucket, Region: region, Hits: int64(hits), Limit: Limit(limit), Partition: uint16(partition)})
	}
	return entries, nil
}
