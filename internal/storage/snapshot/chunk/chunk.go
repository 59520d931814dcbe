// Package chunk is the format of cold copies: what one value of a snapshot holds.
//
// A partition is copied as a whole when a node becomes its owner, and then change by
// change. Each copy is a sequence of chunks of at most 64 KiB, numbered from 1. [ID] names a
// chunk and sorts chunks as they were written: the newest state of a bucket is in the last
// chunk that has it. The buckets themselves are in the format of package bucket.
//
// A chunk says of which cluster and partition it is and ends with a checksum, so that one
// that was cut short, changed or moved is never believed. The package is pure: it does no
// I/O and reads no clock.
package chunk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/ring"
)

// MaxBytes is the size that a chunk has at most, unless a single bucket needs more.
const MaxBytes = 64 << 10

// magic begins every chunk.
const magic = "weir chunk"

// Why a chunk is refused. The errors of [Read] wrap one of them.
var (
	ErrDamaged = errors.New("it is damaged or cut short")
	ErrVersion = errors.New("it has a format that this version does not know")
	ErrCluster = errors.New("it is of another cluster")
	ErrPlace   = errors.New("it is of another partition, or was renamed")
)

// Bounds of what is read from a store, in bytes.
const (
	maxChunk = 4 << 20   // MaxBytes and the largest bucket fit many times
	maxState = 2<<30 - 1 // policies, clients and lists
)

// CheckSize returns an error that wraps [ErrDamaged] if weir writes no value of a name with so many bytes.
// A store calls it before it reads the value.
func CheckSize(name string, size int64) error {
	most := int64(maxState)
	if _, ok := ParseID(name); ok {
		most = maxChunk
	}
	if size > most {
		return fmt.Errorf("%s has %d bytes, more than %d: %w", name, size, most, ErrDamaged)
	}
	return nil
}

// An ID names a chunk within its partition.
type ID struct {
	Since  ring.Epoch // epoch at which the node that wrote it became the partition's owner
	Copy   uint32     // which whole copy of that owner it belongs to, from 1
	Number uint32     // place in the copy, from 1
}

// Compare returns a number below, equal to or above 0 if id was written before, is, or was
// written after other.
func (id ID) Compare(other ID) int {
	return cmp.Or(cmp.Compare(id.Since, other.Since), cmp.Compare(id.Copy, other.Copy), cmp.Compare(id.Number, other.Number))
}

// String returns the ID as a name. Names sort as the IDs do.
func (id ID) String() string { return fmt.Sprintf("%016x-%08x-%08x", id.Since, id.Copy, id.Number) }

// ParseID reads what String returned.
func ParseID(s string) (ID, bool) {
	var id ID
	if _, err := fmt.Sscanf(s, "%016x-%08x-%08x", &id.Since, &id.Copy, &id.Number); err != nil || id.String() != s {
		return ID{}, false
	}
	return id, true
}

// A Chunk is a part of the copy of a partition.
type Chunk struct {
	Cluster   string // id of the cluster
	Partition int
	ID        ID
	Whole     bool   // the copy has every bucket from this chunk on
	Time      int64  // the partition's own when it was written, nanoseconds since the Unix epoch
	Lost      int64  // when the partition last lost keys that it did not get back, as Time; 0 = never
	Buckets   []byte // as Store.Changes appends them; may be empty
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// headBytes is the size of what lies between the cluster's id and the buckets: partition (2
// bytes), since (8), copy (4), number (4), whole (1), time (8) and lost (8).
const headBytes = 35

// Append appends c to b. The cluster's id must have less than 256 bytes.
func Append(b []byte, c *Chunk) []byte {
	start := len(b)
	b = slices.Grow(b, len(magic)+2+len(c.Cluster)+headBytes+len(c.Buckets)+crc32.Size)
	b = append(append(b, magic...), format.Chunk, byte(len(c.Cluster)))
	b = append(b, c.Cluster...)
	b = binary.BigEndian.AppendUint16(b, uint16(c.Partition))
	b = binary.BigEndian.AppendUint64(b, uint64(c.ID.Since))
	b = binary.BigEndian.AppendUint32(b, c.ID.Copy)
	b = binary.BigEndian.AppendUint32(b, c.ID.Number)
	whole := byte(0)
	if c.Whole {
		whole = 1
	}
	b = append(b, whole)
	b = binary.BigEndian.AppendUint64(b, uint64(c.Time))
	b = binary.BigEndian.AppendUint64(b, uint64(c.Lost))
	b = append(b, c.Buckets...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

// Read reads a chunk, whose Buckets are a view of b. It refuses one that is damaged or of
// an unknown version.
func Read(b []byte) (*Chunk, error) {
	if len(b) < len(magic)+2+headBytes+crc32.Size || !bytes.HasPrefix(b, []byte(magic)) {
		return nil, ErrDamaged
	}
	body, sum := b[:len(b)-crc32.Size], b[len(b)-crc32.Size:]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(sum) {
		return nil, ErrDamaged
	}
	version, size, rest := body[len(magic)], int(body[len(magic)+1]), body[len(magic)+2:]
	if err := format.Check(uint64(version), format.Chunk); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrVersion, err)
	}
	if version < format.OldestChunk { // no release wrote one
		return nil, fmt.Errorf("%w: %d", ErrVersion, version)
	}
	if len(rest) < size+headBytes || rest[size+18] > 1 {
		return nil, ErrDamaged
	}
	cluster, head, buckets := rest[:size], rest[size:size+headBytes], rest[size+headBytes:]
	return &Chunk{
		Cluster: string(cluster), Partition: int(binary.BigEndian.Uint16(head)),
		ID:    ID{Since: ring.Epoch(binary.BigEndian.Uint64(head[2:])), Copy: binary.BigEndian.Uint32(head[10:]), Number: binary.BigEndian.Uint32(head[14:])},
		Whole: head[18] == 1, Time: int64(binary.BigEndian.Uint64(head[19:])), Lost: int64(binary.BigEndian.Uint64(head[27:])), Buckets: buckets,
	}, nil
}

// Expect reads a chunk that must be of a cluster, partition and name.
func Expect(b []byte, cluster string, partition int, id ID) (*Chunk, error) {
	c, err := Read(b)
	switch {
	case err != nil:
		return nil, err
	case c.Cluster != cluster:
		return nil, fmt.Errorf("%w: %s", ErrCluster, c.Cluster)
	case c.Partition != partition || c.ID != id:
		return nil, fmt.Errorf("%w: it says partition %d, %s", ErrPlace, c.Partition, c.ID)
	}
	return c, nil
}
