package snapshot

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/ring"
)

// A row is what the Copier knows of the copy of one partition. The zero row has none.
type row struct {
	since   ring.Epoch // of the ownership that the copy belongs to; 0 = not owned
	met     int64      // when the Copier learnt of that ownership
	settled bool       // it was not cold, or was replayed, or there is nothing to replay
	offered bool       // the Merger has got its copy
	lock    lock

	id         chunk.ID // of the last chunk
	whole      bool     // the copy has every bucket
	bytes      int      // of the copy
	wholeBytes int      // of the copy when it became whole
	lasts      time.Duration
	written    int64 // when the last chunk was made
	prune      bool  // older copies are to be removed
	audit      bool  // the copy is to be read back
	broken     bool  // the store lacks a part of the copy
}

// How much is written at once, and how long the chain of changes becomes.
const (
	batchBytes = 4 << 20
	headBytes  = 128 // of a chunk, but for its buckets
	minBatch   = 4   // values of one call to a store that has run out of time
	maxBatch   = 2048
	blockBytes = 4 << 10   // that a chunk counts as at least, since a file takes as much
	slackBytes = 64 << 10  // of changes that never make a new whole copy due
	spare      = time.Hour // that a copy is kept beyond the time for which it says anything
)

// meet takes up the partitions that the process owns now. It reports whether the node belongs to a
// cluster yet.
func (c *Copier) meet() bool {
	looked := time.Now()
	if c.owned = c.cfg.Owned(); len(c.owned) == 0 {
		c.metrics.copied(looked) // it may own partitions a moment later, so the lag is never 0
	}
	if c.cluster = cmp.Or(c.cluster, c.cfg.Cluster()); c.cluster == "" {
		return false
	}
	var mine [bucket.Partitions]bool
	for _, o := range c.owned {
		mine[o.Partition] = true
		if r := &c.rows[o.Partition]; r.since != o.Since {
			*r = row{since: o.Since, met: c.cfg.Clock.Now(), id: chunk.ID{Since: o.Since}}
			c.reported = false
		}
	}
	for p := range c.rows {
		if r := &c.rows[p]; r.since != 0 && !mine[p] {
			c.cfg.Buckets.Capture(p, bucket.ColdCopy, false)
			*r = row{}
		}
	}
	return true
}

// copyRows copies what changed in all partitions, beginning where the last round ended.
func (c *Copier) copyRows(ctx context.Context) error {
	if err := c.put(ctx); err != nil { // what the last round left
		return err
	}
	for range c.owned {
		if c.next++; c.next >= len(c.owned) {
			c.next = 0
		}
		if err := c.copyRow(ctx, c.owned[c.next].Partition); err != nil {
			return err
		}
	}
	return c.put(ctx)
}

// copyRow copies what changed in a partition.
func (c *Copier) copyRow(ctx context.Context, p int) error {
	r := &c.rows[p]
	if !r.settled {
		return nil // what is stored is still to be replayed
	}
	now := c.cfg.Clock.Now()
	if r.overdue(now, p) {
		c.cfg.Buckets.Capture(p, bucket.ColdCopy, true)
		*r = row{since: r.since, met: r.met, settled: true, id: chunk.ID{Since: r.since, Copy: r.id.Copy + 1}}
	}
	for more := true; more; {
		var lasts time.Duration
		c.buf, lasts, more = c.cfg.Buckets.ColdChanges(now, p, c.buf[:0], chunk.MaxBytes-headBytes)
		if len(c.buf) == 0 && r.whole {
			return nil
		}
		h := c.cfg.Buckets.Header(now, p)
		if c.movedAway(p) { // its buckets may have been cleared before they were read
			r.broken = true
			return nil
		}
		r.id.Number++
		r.lasts = max(r.lasts, lasts)
		data := chunk.Append(nil, &chunk.Chunk{
			Cluster: c.cluster, Partition: p, ID: r.id, Whole: !r.whole && !more, Time: h.Time, Lost: h.Lost(), Buckets: c.buf,
		})
		r.bytes += max(len(data), blockBytes)
		r.written = now
		if !r.whole && !more {
			r.whole, r.wholeBytes, r.prune = true, r.bytes, true
		}
		c.waiting = append(c.waiting, Value{Group: rowGroup(c.cluster, p), Name: r.id.String(), Data: data, Lasts: r.lasts + spare})
		if c.size += len(data); c.size >= batchBytes {
			if err := c.put(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// overdue reports whether a whole copy is due: there is no intact one, the changes since are larger
// than the copy, or the copy is about to expire in the store.
func (r *row) overdue(now int64, partition int) bool {
	slack := slackBytes + partition%16*blockBytes // partitions become due in different rounds
	return r.id.Copy == 0 || r.broken || r.whole && r.bytes > 2*r.wholeBytes+slack ||
		time.Duration(now-r.written) > (r.lasts+spare)/2
}

// movedAway reports whether a partition has gone to another owner since meet.
func (c *Copier) movedAway(p int) bool { return c.cfg.Buckets.State(p) == bucket.Shadow }

// put stores what waits. After an error the rest waits on. A call that runs out of time halves the
// following ones, so that a slow store makes progress too.
func (c *Copier) put(ctx context.Context) error {
	for len(c.waiting) > 0 {
		some := c.waiting[:min(len(c.waiting), c.batch)]
		err := c.call(ctx, "put", func(ctx context.Context) error { return c.cfg.Store.Put(ctx, some) })
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
			c.batch = max(len(some)/2, minBatch)
		}
		if err != nil {
			return err
		}
		for _, v := range some {
			c.size -= len(v.Data)
			c.metrics.bytes.Add(float64(len(v.Data)))
		}
		c.waiting = slices.Delete(c.waiting, 0, len(some))
		c.batch = min(c.batch+c.batch/4, maxBatch)
	}
	return nil
}
