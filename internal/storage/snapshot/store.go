package snapshot

import (
	"context"
	"fmt"
	"time"
)

// A Store keeps named values outside the cluster. Names lie in groups. A reader sees a value
// whole or not at all; values of one Put may become visible one after the other. All methods
// end with their context and are safe for concurrent use.
type Store interface {
	// Put stores values. A value that is there is replaced.
	Put(ctx context.Context, values []Value) error
	// List returns the names in a group, none if there is no such group.
	List(ctx context.Context, group string) ([]string, error)
	// Get returns the value of a name, nil if there is none.
	Get(ctx context.Context, group, name string) ([]byte, error)
	// Delete removes names of a group. It is no error if some are not there.
	Delete(ctx context.Context, group string, names []string) error
	// Close releases the store's resources. No method may be called afterwards.
	Close() error
}

// A Value is what a Store keeps under a name.
type Value struct {
	Group, Name string
	Data        []byte
	// Lasts is how long the group is needed: a store may delete the whole group
	// that long after the last Put. 0 = for ever.
	Lasts time.Duration
}

// Groups and names. clusters is the group that has a name for each cluster.
const (
	clusters  = "clusters"
	stateName = "state"
)

// rowGroup returns the group of a partition's chunks.
func rowGroup(cluster string, partition int) string {
	return fmt.Sprintf("%s/%04d", cluster, partition)
}

// clusterGroup returns the group of the values that belong to the whole cluster.
func clusterGroup(cluster string) string { return cluster + "/cluster" }
