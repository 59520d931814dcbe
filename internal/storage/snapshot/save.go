package snapshot

import (
	"context"
	"errors"
	"slices"

	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
)

// ErrTaken is returned by Save for a store that has a snapshot of the cluster already.
var ErrTaken = errors.New("it has a snapshot of this cluster already")

// Save writes a new snapshot of a cluster to a store, and returns a summary of it. It calls fetch for the chunks
// of each partition, concurrently. The state is written last, so a snapshot that stays incomplete is not listed.
func Save(ctx context.Context, to Store, cluster string, state []byte, fetch func(ctx context.Context, partition int) ([][]byte, error)) (Summary, error) {
	ids, err := Clusters(ctx, to)
	if err != nil {
		return Summary{}, err
	}
	if slices.Contains(ids, cluster) { // nodes may be writing it, or it is the only good backup
		return Summary{}, ErrTaken
	}
	read := func(ctx context.Context, partition int) ([]*chunk.Chunk, error) {
		values, err := fetch(ctx, partition)
		if err != nil {
			return nil, err
		}
		chunks := make([]*chunk.Chunk, len(values))
		for i, v := range values {
			if chunks[i], err = chunk.Read(v); err != nil {
				return nil, err
			}
		}
		return chunk.Newest(chunks)
	}
	out := outbox{to: source{store: to, cluster: cluster, call: bounded}}
	sum, err := eachOf(ctx, read, func(_ int, chunks []*chunk.Chunk) error { return out.add(ctx, chunks) })
	if err == nil {
		err = out.flush(ctx)
	}
	if err == nil {
		err = put(ctx, to, stateValues(cluster, state))
	}
	return sum, err
}

// Chunks is [Examine], and calls visit with the chunks of every partition whose copy is valid, the oldest first.
// visit is called concurrently.
func Chunks(ctx context.Context, store Store, cluster string, visit func([]*chunk.Chunk) error) (Summary, error) {
	return each(ctx, store, cluster, func(_ int, chunks []*chunk.Chunk) error {
		if len(chunks) == 0 {
			return nil
		}
		return visit(chunks)
	})
}
