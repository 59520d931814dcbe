package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
)

// Sealed returns a store that encrypts its values with data keys. With nil keys it writes plain values, and tells
// encrypted ones from damaged ones. Errors name the store as place.
func Sealed(store Store, keys *seal.Keys, place string) Store {
	return &sealedStore{Store: store, keys: keys, place: place}
}

type sealedStore struct {
	Store
	keys  *seal.Keys
	place string
}

func purposeOf(group, name string) string { return "snapshot " + group + "/" + name }

// An Encrypter encrypts values for a writer of snapshots that has no data key.
type Encrypter struct{ Keys *seal.Keys }

// State returns the encoded state of a cluster as an encrypted snapshot stores it.
func (e Encrypter) State(cluster string, state []byte) []byte {
	return e.Keys.Seal(purposeOf(clusterGroup(cluster), stateName), state)
}

// Chunk returns an encoded chunk as an encrypted snapshot stores it.
func (e Encrypter) Chunk(encoded []byte) ([]byte, error) {
	c, err := chunk.Read(encoded)
	if err != nil {
		return nil, err
	}
	return e.Keys.Seal(purposeOf(rowGroup(c.Cluster, c.Partition), c.ID.String()), encoded), nil
}

func (s *sealedStore) Put(ctx context.Context, values []Value) error {
	if s.keys != nil {
		values = slices.Clone(values)
		for i, v := range values {
			values[i].Data = s.keys.Seal(purposeOf(v.Group, v.Name), v.Data)
		}
	}
	return s.Store.Put(ctx, values)
}

func (s *sealedStore) Get(ctx context.Context, group, name string) ([]byte, error) {
	data, err := s.Store.Get(ctx, group, name)
	if err != nil {
		return nil, err
	}
	switch data, err = s.keys.Open(purposeOf(group, name), data); {
	case err == nil:
		return data, nil
	case errors.Is(err, seal.ErrDamaged):
		err = chunk.ErrDamaged
	case errors.As(err, new(*format.NewerError)):
		err = fmt.Errorf("%w: %w", chunk.ErrVersion, err)
	}
	return nil, fmt.Errorf("%s/%s in %s: %w", group, name, s.place, err)
}

// KeysIn returns how many values of a cluster each data key has encrypted, by the key's id. Plain values count under
// the empty id. It counts outdated copies too, and needs no key. Damaged values are left out.
func KeysIn(ctx context.Context, store Store, cluster string) (map[string]int, error) {
	if sealed, ok := store.(*sealedStore); ok {
		store = sealed.Store
	}
	groups := []string{clusterGroup(cluster)}
	for p := range bucket.Partitions {
		groups = append(groups, rowGroup(cluster, p))
	}
	found := make([][]string, len(groups))
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(readers)
	for i, group := range groups {
		calls.Go(func() (err error) {
			found[i], err = keysOfGroup(ctx, store, group)
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		return nil, err
	}
	counts := map[string]int{}
	for _, id := range slices.Concat(found...) {
		counts[id]++
	}
	return counts, nil
}

// keysOfGroup returns the id of the key of each value in a group.
func keysOfGroup(ctx context.Context, store Store, group string) (ids []string, err error) {
	var names []string
	if err := bounded(ctx, "list", func(ctx context.Context) (err error) {
		names, err = store.List(ctx, group)
		return err
	}); err != nil {
		return nil, err
	}
	for _, name := range names {
		var data []byte
		if err := bounded(ctx, "get", func(ctx context.Context) (err error) {
			data, err = store.Get(ctx, group, name)
			return err
		}); err != nil && !errors.Is(err, chunk.ErrDamaged) {
			return nil, err
		}
		if id, err := seal.KeyOf(data); data != nil && err == nil {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// lockedPause lies between two attempts to read a copy whose key is missing. An operator may have removed the copy.
const lockedPause = 10 * time.Second

// A lock says that a cold partition waits for its replay because the key of its copy is missing. The copy is neither
// refused nor replaced: an owner that has the key replays it.
type lock struct {
	err error // nil = it does not wait
	at  time.Time
}

// unlock lets the partitions that have waited for lockedPause be read again.
func (c *Copier) unlock() {
	for _, o := range c.owned {
		if l := &c.rows[o.Partition].lock; l.err != nil && time.Since(l.at) >= lockedPause {
			*l = lock{}
		}
	}
}

// locked returns an error if partitions wait for a key.
func (c *Copier) locked() error {
	var example error
	waiting := 0
	for _, o := range c.owned {
		if r := &c.rows[o.Partition]; !r.settled && r.lock.err != nil {
			example = r.lock.err
			waiting++
		}
	}
	if waiting == 0 {
		return nil
	}
	c.metrics.replaying.Store(int64(waiting))
	return fmt.Errorf("%d partitions wait for their counts, and are not copied: %w", waiting, example)
}

// reportSealed logs once that the partitions which the node has taken up have only copies with its first data key.
// It is called after a round that has ended well.
func (c *Copier) reportSealed() {
	store, ok := c.cfg.Store.(*sealedStore)
	if !ok || store.keys == nil || len(c.owned) == 0 || c.reported {
		return
	}
	if slices.ContainsFunc(c.owned, func(o Row) bool { return !c.rows[o.Partition].whole || c.rows[o.Partition].prune }) {
		return
	}
	c.reported = true
	c.log.Info("the snapshot of this node's partitions is encrypted with the first data key", "key_id", store.keys.First(), "partitions", len(c.owned))
}
