package localcopy

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/ring"
)

// Why a file is not read to its end.
var (
	errDamaged = errors.New("it is damaged")
	errCluster = errors.New("it is of another cluster")
)

// firstLine returns what a file begins with. That of any version begins with the same two words and the version.
func firstLine(version uint64, cluster string) string {
	return fmt.Sprintf("weir counts %d %s\n", version, cluster)
}

// A kind says what the buckets of a record are.
type kind uint8

const (
	whole   kind = iota + 1 // all of a partition that the node holds
	changes                 // those that changed since the partition's last whole or changes
	spare                   // all of a partition that the node has lost, and keeps for its owner
	dropped                 // none: the node does not hold the partition any more, so the copy before this is outdated
)

// A head stands before the buckets of a record, big-endian. Its own CRC-32C follows it.
type head struct {
	Kind                 kind
	Replayed, Outdated   bool
	Partition            uint16
	Since                uint64
	AsOf, ColdSince, Gap int64
	Size, Sum            uint32 // of the buckets
}

var (
	headBytes  = binary.Size(head{}) + crc32.Size
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// writeRecord writes one record, and returns its size.
func writeRecord(w io.Writer, k kind, c recovery.Copy) (int64, error) {
	b, err := binary.Append(make([]byte, 0, headBytes), binary.BigEndian, head{
		Kind: k, Replayed: c.Header.Replayed, Outdated: c.Outdated, Partition: uint16(c.Partition), Since: uint64(c.Since),
		AsOf: c.AsOf, ColdSince: c.Header.ColdSince, Gap: c.Header.Gap,
		Size: uint32(len(c.Buckets)), Sum: crc32.Checksum(c.Buckets, castagnoli),
	})
	if err != nil {
		return 0, err
	}
	if _, err := w.Write(binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))); err != nil {
		return 0, err
	}
	_, err = w.Write(c.Buckets)
	return int64(headBytes + len(c.Buckets)), err
}

// read returns the copies in a file of size bytes. With an error it returns those that were intact until there.
// A last record that is cut short, as by a crash, is no error.
func read(file io.Reader, size int64, cluster string) (copies []recovery.Copy, err error) {
	r := bufio.NewReaderSize(io.LimitReader(file, size), bufferBytes)
	if err := readFirstLine(r, cluster); err != nil {
		return nil, err
	}
	open := map[int]int{} // by partition, the place of the copy that its changes belong to
	for {
		k, c, err := readRecord(r, size)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return copies, nil
		}
		if err != nil {
			return copies, err
		}
		place, begun := open[c.Partition]
		switch {
		case k == whole: // an earlier copy stays: this one may have begun cold
			open[c.Partition], copies = len(copies), append(copies, c)
		case k == spare:
			copies = append(copies, c)
		case k == changes && begun:
			copies[place] = recovery.NewCopy(c.Stamp, append(copies[place].Buckets, c.Buckets...))
		case k == dropped && begun:
			copies[place].Outdated = true
		default:
			return copies, errDamaged
		}
	}
}

func readFirstLine(r *bufio.Reader, cluster string) error {
	line, err := r.ReadSlice('\n')
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, bufio.ErrBufferFull) {
		return err
	}
	var version uint64
	if _, err := fmt.Sscanf(string(line), "weir counts %d", &version); err != nil {
		return errDamaged
	}
	if err := format.Check(version, format.Counts); err != nil {
		return err
	}
	switch {
	case version < format.OldestCounts:
	case string(line) == firstLine(version, cluster):
		return nil
	case strings.HasSuffix(string(line), "\n"):
		return errCluster
	}
	return errDamaged
}

// readRecord reads the next record of a file of size bytes.
func readRecord(r io.Reader, size int64) (kind, recovery.Copy, error) {
	b := make([]byte, headBytes)
	if _, err := io.ReadFull(r, b); err != nil {
		return 0, recovery.Copy{}, err
	}
	var h head
	n, err := binary.Decode(b, binary.BigEndian, &h)
	if err != nil || crc32.Checksum(b[:n], castagnoli) != binary.BigEndian.Uint32(b[n:]) || h.Partition >= ring.Partitions {
		return 0, recovery.Copy{}, errDamaged
	}
	if int64(h.Size) > size {
		return 0, recovery.Copy{}, io.ErrUnexpectedEOF
	}
	buckets := make([]byte, h.Size)
	if _, err := io.ReadFull(r, buckets); err != nil {
		return 0, recovery.Copy{}, err
	}
	if crc32.Checksum(buckets, castagnoli) != h.Sum {
		return 0, recovery.Copy{}, errDamaged
	}
	return h.Kind, recovery.NewCopy(recovery.Stamp{
		Partition: int(h.Partition), Since: ring.Epoch(h.Since), AsOf: h.AsOf, Outdated: h.Outdated,
		Header: bucket.Header{ColdSince: h.ColdSince, Replayed: h.Replayed, Gap: h.Gap},
	}, buckets), nil
}
