package localcopy

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"reflect"
	"testing"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/ring"
)

// withChecksums returns a file whose records have right checksums, so that changed bytes reach the code behind them.
func withChecksums(file []byte) []byte {
	file = bytes.Clone(file)
	_, rest, _ := bytes.Cut(file, []byte("\n"))
	for len(rest) >= headBytes {
		size, sum, headSum := rest[headBytes-12:], rest[headBytes-8:], rest[headBytes-4:]
		end := min(int64(headBytes)+int64(binary.BigEndian.Uint32(size)), int64(len(rest)))
		binary.BigEndian.PutUint32(sum, crc32.Checksum(rest[headBytes:end], castagnoli))
		binary.BigEndian.PutUint32(headSum, crc32.Checksum(rest[:headBytes-4], castagnoli))
		rest = rest[end:]
	}
	return file
}

// Any file gives copies that are no larger than it, and that are read the same after they have been written again.
func FuzzRead(f *testing.F) {
	write := func(t testing.TB, to *bytes.Buffer, k kind, c recovery.Copy) {
		if _, err := writeRecord(to, k, c); err != nil {
			t.Fatal(err)
		}
	}
	seed := bytes.NewBufferString(firstLine(format.Counts, "c"))
	for _, k := range []kind{whole, changes, spare, dropped} {
		write(f, seed, k, recovery.NewCopy(recovery.Stamp{Partition: 7, Since: 2, AsOf: 3}, []byte("buckets")))
	}
	if !bytes.Equal(withChecksums(seed.Bytes()), seed.Bytes()) {
		f.Fatal("withChecksums changes an intact file")
	}
	f.Add(seed.Bytes(), true)
	f.Fuzz(func(t *testing.T, file []byte, repair bool) {
		if repair {
			file = withChecksums(file)
		}
		copies, err := read(bytes.NewReader(file), int64(len(file)), "c")
		known := errors.Is(err, errDamaged) || errors.Is(err, errCluster) || errors.As(err, new(*format.NewerError))
		if err != nil && !known {
			t.Fatalf("read = %v, want one of its own errors", err)
		}
		written := bytes.NewBufferString(firstLine(format.Counts, "c"))
		for _, c := range copies {
			write(t, written, whole, c)
			if c.Partition >= ring.Partitions || written.Len() > len(file) {
				t.Fatalf("a file of %d bytes gives %d bytes up to a copy of partition %d", len(file), written.Len(), c.Partition)
			}
		}
		if again, err := read(written, int64(written.Len()), "c"); err != nil || !reflect.DeepEqual(again, copies) {
			t.Errorf("the copies %v are read back as %v, %v", copies, again, err)
		}
	})
}
