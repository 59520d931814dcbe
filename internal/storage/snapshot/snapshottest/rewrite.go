package snapshottest

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
)

// Rewrite replaces every chunk of the first partitions of a cluster by what edit makes of it.
func Rewrite(t testing.TB, store snapshot.Store, cluster string, partitions int, edit func([]byte) []byte) {
	t.Helper()
	for p := range partitions {
		group := fmt.Sprintf("%s/%04d", cluster, p)
		names, err := store.List(t.Context(), group)
		must(t, err)
		for _, name := range names {
			data, err := store.Get(t.Context(), group, name)
			if must(t, err); data == nil {
				continue // a running node has removed it
			}
			must(t, store.Put(t.Context(), []snapshot.Value{{Group: group, Name: name, Data: edit(data)}}))
		}
	}
}

// Edited returns a function that changes an encoded chunk and keeps its checksum valid.
func Edited(t testing.TB, f func(c *chunk.Chunk)) func([]byte) []byte {
	return func(b []byte) []byte {
		c, err := chunk.Read(b)
		must(t, err)
		f(c)
		return chunk.Append(nil, c)
	}
}

// NewerFormat makes an encoded chunk an intact one of the next version.
func NewerFormat(b []byte) []byte {
	b = b[:len(b)-crc32.Size]
	b[len("weir chunk")]++
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
