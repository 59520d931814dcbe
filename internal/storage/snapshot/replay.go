package snapshot

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
)

// Errors of copies that are refused, besides those of package chunk.
var (
	errLater  = errors.New("it was written by a later owner than the cluster knows")
	errFuture = errors.New("its timestamp is in the future")
)

const (
	maxReplays = 64                 // partitions that are read at once
	maxAhead   = int64(time.Minute) // that the clock of a copy may be ahead
	anyMemory  = int64(1) << 50     // of the store that copies are read into
)

// A recalled is what the store has of one partition.
type recalled struct {
	Row
	busy   int   // buckets that it has by now
	lost   int64 // when it lost its counts
	chunks []*chunk.Chunk
	err    error // why the copy is refused, or could not be read
}

// replay gives partitions that lost their counts what the copy says, the busiest first.
func (c *Copier) replay(ctx context.Context) error {
	var done replayed
	defer done.report(c.log, time.Now())
	c.unlock()
	for {
		cold := c.cold()
		c.metrics.replaying.Store(int64(len(cold)))
		if len(cold) == 0 {
			return c.locked()
		}
		batch := cold[:min(len(cold), maxReplays)]
		inParallel(len(batch), func(i int) { batch[i].chunks, batch[i].err = c.read(ctx, &batch[i]) })
		var failed error
		for i := range batch {
			switch r := &batch[i]; {
			case seal.LacksKey(r.err):
				c.rows[r.Partition].lock = lock{r.err, time.Now()}
			case r.err != nil && !isRefusal(r.err):
				failed = r.err
			default:
				c.settle(r, &done)
			}
		}
		if failed != nil {
			return failed
		}
	}
}

// settle replays or refuses what was read of a partition. From then on the partition is copied.
func (c *Copier) settle(r *recalled, done *replayed) {
	buckets, err := 0, r.err
	if c.cfg.Merger != nil {
		c.cfg.Merger.Offer(r.Row, r.chunks)
		c.rows[r.Partition].offered = true
	} else if len(r.chunks) > 0 {
		buckets, err = c.replayRow(r)
	}
	switch {
	case errors.Is(err, bucket.ErrKnown):
	case isRefusal(err):
		c.metrics.refused.WithLabelValues(why(err)).Inc()
		done.refused++
		done.example = fmt.Errorf("partition %d: %w", r.Partition, err)
	case err != nil:
		return // it is being handed over: its copy stays for the owner that serves it next
	case len(r.chunks) > 0:
		done.partitions++
		done.buckets += buckets
	default:
		done.absent++
	}
	c.rows[r.Partition].settled = c.cfg.Merger == nil
}

// A replayed is what one call of replay did.
type replayed struct {
	partitions, buckets, absent, refused int
	example                              error // why one was refused
}

func (r *replayed) report(log *slog.Logger, began time.Time) {
	if r.refused > 0 {
		log.Warn("snapshots of partitions are refused: their keys start as cold_start says", "partitions", r.refused, "example", r.example,
			condition.Event)
	}
	if r.partitions+r.absent > 0 {
		if r.buckets > 0 { // a Merger counts them itself
			log = log.With("buckets", r.buckets)
		}
		log.Info("snapshot replayed", "partitions", r.partitions, "without_snapshot", r.absent, "took", time.Since(began).Round(time.Millisecond))
	}
}

// cold returns the partitions that lost their counts and have yet to be replayed, the
// busiest first. Those that need no replay are settled.
func (c *Copier) cold() []recalled {
	var cold []recalled
	now := c.cfg.Clock.Now()
	for _, o := range c.owned {
		r := &c.rows[o.Partition]
		if r.settled {
			continue
		}
		h := c.cfg.Buckets.Header(now, o.Partition)
		needed := h.ColdSince != 0 && !h.Replayed
		if c.cfg.Merger != nil {
			needed = c.cfg.Merger.NeedsSnapshot(o.Partition)
		}
		if !needed {
			r.settled = true
			continue
		}
		if c.cfg.Buckets.State(o.Partition) == bucket.Serving && r.lock.err == nil && !r.offered {
			cold = append(cold, recalled{Row: o, busy: c.cfg.Buckets.Live(o.Partition), lost: h.ColdSince})
		}
	}
	slices.SortStableFunc(cold, func(a, b recalled) int { return b.busy - a.busy })
	return cold
}

// unsettled returns an error if an owned partition is not copied because its replay is still due.
func (c *Copier) unsettled() error {
	for _, o := range c.owned {
		if !c.rows[o.Partition].settled {
			return fmt.Errorf("partition %d has not taken its snapshot yet", o.Partition)
		}
	}
	return nil
}

// read reads the copy of a partition, none if there is no copy. It refuses what the
// partition's last owner cannot have written.
func (c *Copier) read(ctx context.Context, row *recalled) ([]*chunk.Chunk, error) {
	chunks, err := c.source().read(ctx, row.Partition)
	if err != nil || len(chunks) == 0 {
		return nil, err
	}
	switch last := chunks[len(chunks)-1]; {
	case last.ID.Since >= row.Since && (c.cfg.Merger == nil || last.Time >= row.lost): // else the log was restored
		return nil, errLater
	case last.Time > c.cfg.Clock.Now()+maxAhead:
		return nil, errFuture
	case last.Lost >= row.lost:
		return nil, nil // made after the loss: it has nothing that the partition lacks
	}
	return chunks, nil
}

// replayRow gives a partition what its chunks say, and returns of how many buckets.
func (c *Copier) replayRow(r *recalled) (int, error) {
	if c.scratch == nil {
		c.scratch = bucket.NewStore(bucket.Config{Memory: anyMemory})
	}
	defer c.scratch.Clear(r.Partition)
	if err := load(c.scratch, r.Partition, r.chunks); err != nil {
		return 0, err
	}
	return c.cfg.Buckets.Replay(c.cfg.Clock.Now(), r.Partition, c.scratch)
}

// reasons are why copies are refused, as metrics name them.
var reasons = []struct {
	err  error
	name string
}{
	{chunk.ErrDamaged, "damaged"}, {bucket.ErrMalformed, "damaged"}, {chunk.ErrVersion, "version"}, {chunk.ErrCluster, "cluster"}, {chunk.ErrPlace, "place"},
	{chunk.ErrIncomplete, "incomplete"}, {errLater, "later"}, {errFuture, "future"}, {bucket.ErrNoRoom, "memory"},
}

// isRefusal reports whether err is about a copy, not about the store.
func isRefusal(err error) bool { return why(err) != "" }

// why returns the word for why a copy is refused, "" if err is no refusal.
func why(err error) string {
	for _, r := range reasons {
		if errors.Is(err, r.err) {
			return r.name
		}
	}
	return ""
}
