package snapshot

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/ring"
)

// A Summary is what a store has of the counts of one cluster.
type Summary struct {
	Partitions int            // that have a copy
	Buckets    int            // in all copies
	Bytes      int64          // of all chunks that are needed
	Oldest     int64          // when the copy that was written longest ago ends, nanoseconds since the Unix epoch; 0 = there is none
	Newest     int64          // when the last chunk was written
	Epoch      ring.Epoch     // newest at which an owner wrote a copy
	Refused    map[string]int // partitions whose copy is not to be believed, by why
	Example    error          // why one of them is refused
}

// Examine reads the copies of all partitions of a cluster, as a replay would, and returns
// what is in them.
func Examine(ctx context.Context, store Store, cluster string) (Summary, error) {
	return each(ctx, store, cluster, nil)
}

// Read is Examine, and calls visit with the buckets of every partition whose copy is valid, chunk
// by chunk, the oldest first. visit is called concurrently.
func Read(ctx context.Context, store Store, cluster string, visit func(partition int, buckets [][]byte) error) (Summary, error) {
	return each(ctx, store, cluster, func(partition int, chunks []*chunk.Chunk) error {
		var buckets [][]byte
		for _, c := range chunks {
			if len(c.Buckets) > 0 {
				buckets = append(buckets, c.Buckets)
			}
		}
		if len(buckets) == 0 {
			return nil
		}
		return visit(partition, buckets)
	})
}

// Copy copies the policies of a cluster and all valid copies of partitions to another store. Older
// copies there are removed. A store that has the policies in the format of a newer release is refused. Copy
// returns a summary of what was copied.
func Copy(ctx context.Context, from, to Store, cluster string) (Summary, error) {
	if err := replaceable(ctx, to, cluster); err != nil {
		return Summary{}, err
	}
	state, err := State(ctx, from, cluster)
	if err != nil {
		return Summary{}, err
	}
	if state != nil {
		if err := put(ctx, to, stateValues(cluster, state)); err != nil {
			return Summary{}, err
		}
	}
	out := outbox{to: source{store: to, cluster: cluster, call: bounded}}
	sum, err := each(ctx, from, cluster, func(_ int, chunks []*chunk.Chunk) error { return out.add(ctx, chunks) })
	if err != nil {
		return sum, err
	}
	return sum, out.flush(ctx)
}

// outboxValues is how many values an outbox collects: 4 MiB at most.
const outboxValues = batchBytes / chunk.MaxBytes

// An outbox collects copies of partitions and stores them in batches.
type outbox struct {
	to source

	mu     sync.Mutex
	values []Value        // guarded by mu
	firsts []*chunk.Chunk // guarded by mu; of each copy in values
}

// add takes the copy of one partition.
func (o *outbox) add(ctx context.Context, chunks []*chunk.Chunk) error {
	if len(chunks) == 0 {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.firsts = append(o.firsts, chunks[0])
	for _, c := range chunks {
		o.values = append(o.values, Value{Group: rowGroup(c.Cluster, c.Partition), Name: c.ID.String(), Data: chunk.Append(nil, c)})
	}
	if len(o.values) < outboxValues {
		return nil
	}
	return o.flush(ctx)
}

// flush stores what was collected and removes the copies that it replaces. o.mu is held, or no
// other goroutine uses o.
func (o *outbox) flush(ctx context.Context) error {
	for some := range slices.Chunk(o.values, outboxValues) {
		if err := put(ctx, o.to.store, some); err != nil {
			return err
		}
	}
	for _, first := range o.firsts {
		ids, err := o.to.list(ctx, first.Partition)
		if err != nil {
			return err
		}
		older := slices.DeleteFunc(ids, func(id chunk.ID) bool { return id.Compare(first.ID) >= 0 })
		if err := o.to.remove(ctx, first.Partition, older, 0); err != nil {
			return err
		}
	}
	o.values, o.firsts = nil, nil
	return nil
}

func put(ctx context.Context, to Store, values []Value) error {
	return bounded(ctx, "put", func(ctx context.Context) error { return to.Put(ctx, values) })
}

// each calls visit, unless it is nil, concurrently with the chunks of every partition whose copy is
// valid. It ends with the first error of a store.
func each(ctx context.Context, store Store, cluster string, visit func(partition int, chunks []*chunk.Chunk) error) (Summary, error) {
	s := source{store: store, cluster: cluster, call: bounded}
	return eachOf(ctx, s.read, visit)
}

// eachOf is each for the copies that read returns.
func eachOf(ctx context.Context, read func(context.Context, int) ([]*chunk.Chunk, error), visit func(int, []*chunk.Chunk) error) (Summary, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	scratch := bucket.NewStore(bucket.Config{Memory: anyMemory})
	sum := Summary{Refused: map[string]int{}}
	var mu sync.Mutex // guards sum
	inParallel(bucket.Partitions, func(p int) {
		chunks, err := read(ctx, p)
		if err == nil {
			err = load(scratch, p, chunks)
		}
		buckets := scratch.Live(p)
		scratch.Clear(p)
		if err == nil && visit != nil {
			err = visit(p, chunks)
		}
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err == nil:
			sum.add(chunks, buckets)
		case isRefusal(err):
			sum.Refused[why(err)]++
			sum.Example = err
		default:
			cancel(err)
		}
	})
	if err := context.Cause(ctx); err != nil && !errors.Is(err, context.Canceled) {
		return sum, err
	}
	return sum, ctx.Err()
}

func (s *Summary) add(chunks []*chunk.Chunk, buckets int) {
	if len(chunks) == 0 {
		return
	}
	s.Partitions++
	s.Buckets += buckets
	for _, c := range chunks {
		s.Bytes += int64(len(c.Buckets))
		s.Epoch = max(s.Epoch, c.ID.Since)
	}
	last := chunks[len(chunks)-1].Time
	if s.Newest = max(s.Newest, last); s.Oldest == 0 || last < s.Oldest {
		s.Oldest = last
	}
}
