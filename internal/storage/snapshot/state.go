package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
)

// A storedState is what the Copier knows of the copy of the policies. The zero value has none.
type storedState struct {
	version uint64
	sum     [sha256.Size]byte
	audit   bool // it is to be read back
}

// saveState copies the policies and the identity of the cluster, if they changed.
func (c *Copier) saveState(ctx context.Context) error {
	version, encode := c.cfg.State()
	if version == 0 {
		c.state = storedState{}
	}
	if version == c.state.version {
		return nil
	}
	if c.state.version == 0 { // another node may have written last
		if err := c.call(ctx, "get", func(ctx context.Context) error { return replaceable(ctx, c.cfg.Store, c.cluster) }); err != nil {
			return err
		}
	}
	data, err := encode()
	if err != nil {
		return err
	}
	c.state = storedState{} // a call that fails may have replaced it
	err = c.call(ctx, "put", func(ctx context.Context) error {
		return c.cfg.Store.Put(ctx, stateValues(c.cluster, data))
	})
	if err == nil {
		c.state = storedState{version: version, sum: sha256.Sum256(data)}
		c.metrics.bytes.Add(float64(len(data)))
	}
	return err
}

// replaceable returns an error if a newer release wrote the policies that a store has of a cluster.
func replaceable(ctx context.Context, store Store, cluster string) error {
	stored, err := State(ctx, store, cluster)
	if errors.Is(err, chunk.ErrDamaged) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := format.CheckState(stored); err != nil {
		return fmt.Errorf("%s/%s: %w", clusterGroup(cluster), stateName, err)
	}
	return nil
}

// auditState reads the copy of the policies back if that is due. A wrong one is copied again.
func (c *Copier) auditState(ctx context.Context) error {
	if !c.state.audit || c.state.version == 0 {
		return nil
	}
	var ids []string
	var data []byte
	if err := c.call(ctx, "get", func(ctx context.Context) (err error) {
		if ids, err = Clusters(ctx, c.cfg.Store); err == nil {
			data, err = State(ctx, c.cfg.Store, c.cluster)
		}
		return err
	}); err != nil && !errors.Is(err, chunk.ErrDamaged) {
		return err
	}
	if slices.Contains(ids, c.cluster) && sha256.Sum256(data) == c.state.sum {
		c.state.audit = false
		return nil
	}
	c.state = storedState{}
	return c.lost(errors.New("the policies are missing or damaged"))
}

// stateValues returns how the state of a cluster is stored.
func stateValues(cluster string, state []byte) []Value {
	return []Value{{Group: clusterGroup(cluster), Name: stateName, Data: state}, {Group: clusters, Name: cluster, Data: []byte(cluster)}}
}

// Clusters returns the ids of the clusters that a store has copies of, sorted.
func Clusters(ctx context.Context, store Store) ([]string, error) {
	var ids []string
	err := bounded(ctx, "list", func(ctx context.Context) (err error) {
		ids, err = store.List(ctx, clusters)
		return err
	})
	slices.Sort(ids)
	return ids, err
}

// State returns what is stored of a cluster's policies and identity, nil for nothing. It is
// in the format of package policystore/state.
func State(ctx context.Context, store Store, cluster string) ([]byte, error) {
	var data []byte
	err := bounded(ctx, "get", func(ctx context.Context) (err error) {
		data, err = store.Get(ctx, clusterGroup(cluster), stateName)
		return err
	})
	return data, err
}
