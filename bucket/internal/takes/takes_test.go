package takes

import (
	"testing"
	"unsafe"

	"github.com/weir-io/weir/bucket/internal/rules"
)

func TestSetHasItsStatedSize(t *testing.T) {
	if got := unsafe.Sizeof(set{}); got != setBytes {
		t.Errorf("a set has %d bytes, want %d", got, setBytes)
	}
}

// All takes are of one bucket and have consecutive ids, which is the hardest case for the hash.
func TestTakeIsFoundOrSaidToBeForgotten(t *testing.T) {
	const takes, recent = 600_000, 20_000
	table, bucket := New(1<<40), rules.Hash{Hi: 7, Lo: 9}
	for id := range uint64(takes) {
		table.Add(KeyOf(bucket, id), Take{At: int64(id) + 1})
	}
	for id := uint64(takes - 1); id > 0; id-- {
		key := KeyOf(bucket, id)
		s := table.lock(key)
		place, _ := s.find(key)
		s.mu.Unlock()
		if place < 0 && (id >= takes-recent || s.forgotten <= int64(id)) {
			t.Fatalf("take %d of %d is missing, and its set has forgotten takes until %d", id, takes, s.forgotten)
		}
	}
}
