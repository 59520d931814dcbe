package snapshotcmd

import (
	"context"
	"crypto/sha256"
	"errors"
	"slices"
	"sync"

	"github.com/weir-io/weir/internal/storage/snapshot"
)

// A nodeEncrypted is a store that writes each value as the node has encrypted it, so the machine that makes a backup
// needs no data key. The plain values are only used to check and count what is saved.
type nodeEncrypted struct {
	snapshot.Store
	cluster string
	pending sync.Map // encrypted values that are not written yet, by the SHA-256 of the plain ones
}

// expect records the encrypted form of a value.
func (s *nodeEncrypted) expect(plain, encrypted []byte) {
	if len(encrypted) > 0 {
		s.pending.Store(sha256.Sum256(plain), encrypted)
	}
}

// Put implements [snapshot.Store].
func (s *nodeEncrypted) Put(ctx context.Context, values []snapshot.Value) error {
	values = slices.Clone(values)
	for i, v := range values {
		if string(v.Data) == s.cluster {
			continue // the entry in the list of clusters only repeats its own name
		}
		encrypted, ok := s.pending.LoadAndDelete(sha256.Sum256(v.Data))
		if !ok {
			return errors.New("a node has sent counts without encrypting them: give --addr a single node that has the data key")
		}
		values[i].Data = encrypted.([]byte)
	}
	return s.Store.Put(ctx, values)
}
