package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/ring"
)

// A source is what a store has of one cluster.
type source struct {
	store   Store
	cluster string
	call    func(ctx context.Context, op string, f func(ctx context.Context) error) error // runs one call to the store
}

// bounded runs a call to a store with a time limit.
func bounded(ctx context.Context, _ string, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return f(ctx)
}

// list returns the chunks that the store has of a partition.
func (s *source) list(ctx context.Context, partition int) (ids []chunk.ID, err error) {
	err = s.call(ctx, "list", func(ctx context.Context) error {
		names, err := s.store.List(ctx, rowGroup(s.cluster, partition))
		for _, name := range names {
			if id, ok := chunk.ParseID(name); ok {
				ids = append(ids, id)
			}
		}
		return err
	})
	return ids, err
}

// get reads one chunk. The error wraps chunk.ErrIncomplete if it is not there.
func (s *source) get(ctx context.Context, partition int, id chunk.ID) (*chunk.Chunk, error) {
	group := rowGroup(s.cluster, partition)
	var data []byte
	if err := s.call(ctx, "get", func(ctx context.Context) (err error) {
		data, err = s.store.Get(ctx, group, id.String())
		return err
	}); err != nil {
		return nil, err
	}
	if data == nil {
		return nil, fmt.Errorf("%s: %w", group, chunk.ErrIncomplete)
	}
	c, err := chunk.Expect(data, s.cluster, partition, id)
	if err != nil {
		return nil, fmt.Errorf("%s/%s: %w", group, id, err)
	}
	return c, nil
}

// withoutNewer returns ids without the copies that a newer release wrote or whose key is missing. It reads one chunk
// of each copy, but none of the owner since an epoch, which is this process.
func (s *source) withoutNewer(ctx context.Context, partition int, ids []chunk.ID, own ring.Epoch) ([]chunk.ID, error) {
	newer := map[chunk.ID]bool{} // by copy
	var others []chunk.ID
	for _, id := range ids {
		of := chunk.ID{Since: id.Since, Copy: id.Copy}
		if _, read := newer[of]; !read && id.Since != own {
			_, err := s.get(ctx, partition, id)
			if err != nil && !isRefusal(err) && !seal.LacksKey(err) {
				return nil, err
			}
			newer[of] = errors.As(err, new(*format.NewerError)) || seal.LacksKey(err)
		}
		if !newer[of] {
			others = append(others, id)
		}
	}
	return others, nil
}

// remove deletes chunks of a partition, but none that a newer release wrote. own is that of withoutNewer.
func (s *source) remove(ctx context.Context, partition int, ids []chunk.ID, own ring.Epoch) error {
	ids, err := s.withoutNewer(ctx, partition, ids, own)
	if len(ids) == 0 {
		return err
	}
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = id.String()
	}
	return s.call(ctx, "delete", func(ctx context.Context) error {
		return s.store.Delete(ctx, rowGroup(s.cluster, partition), names)
	})
}

// readTries is how often a copy is read that lacks chunks: its owner may be replacing it.
const readTries = 3

// read reads the chunks that make up the copy of a partition, none if there is no copy. An
// error that wraps one of package chunk's means that the copy is invalid.
func (s *source) read(ctx context.Context, partition int) (chunks []*chunk.Chunk, err error) {
	for range readTries {
		if chunks, err = s.readOnce(ctx, partition); !errors.Is(err, chunk.ErrIncomplete) {
			break
		}
	}
	return chunks, err
}

// readOnce reads from the newest chunk back to the beginning of the newest whole copy.
func (s *source) readOnce(ctx context.Context, partition int) ([]*chunk.Chunk, error) {
	ids, err := s.list(ctx, partition)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	slices.SortFunc(ids, chunk.ID.Compare)
	var chunks []*chunk.Chunk
	whole := false
	for _, id := range slices.Backward(ids) {
		c, err := s.get(ctx, partition, id)
		if err != nil {
			return nil, err
		}
		chunks, whole = append(chunks, c), whole || c.Whole
		if whole && id.Number == 1 {
			break
		}
	}
	return chunk.Newest(chunks)
}

// load imports chunks into a partition of an otherwise unused store.
func load(into *bucket.Store, partition int, chunks []*chunk.Chunk) error {
	into.SetState(partition, bucket.Shadow)
	for _, c := range chunks {
		into.SetHeader(partition, bucket.Header{ColdSince: c.Lost})
		if err := into.Import(partition, c.Buckets); err != nil {
			return err
		}
	}
	return nil
}

// readers is how many calls to the store run at once.
const readers = 16

// inParallel calls f with each number below n, readers at a time, and waits for all calls.
func inParallel(n int, f func(i int)) {
	var calls errgroup.Group
	calls.SetLimit(readers)
	for i := range n {
		calls.Go(func() error {
			f(i)
			return nil
		})
	}
	_ = calls.Wait() // no call returns an error
}
