package snapshot

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/ring"
)

// Config configures a Copier.
type Config struct {
	Store   Store
	Cluster func() string // id of the cluster, empty until it has one
	Buckets *bucket.Store
	// Owned returns the partitions that this process owns now.
	Owned func() []Row
	// State returns a number that changes with the policies and the identity of the cluster, and a
	// function that encodes them. The number is 0 if another node copies them.
	State func() (version uint64, encode func() ([]byte, error))
	// Merger takes the copies that are read. If it is nil, the Copier replays them into Buckets itself.
	Merger Merger
	// Interval lies between the beginnings of two rounds that copy what changed; rounds that
	// take long have longer intervals. Too low costs CPU, too high loses more at a total stop.
	// Default 1s.
	Interval time.Duration
	Clock    clock.Clock
	Metrics  prometheus.Registerer // nil = none
	Log      *slog.Logger
}

// A Merger compares the snapshot of a partition with its other copies, and gives the partition the newest.
type Merger interface {
	// NeedsSnapshot reports whether the snapshot of a partition is still to be read or merged. It is not replaced
	// meanwhile.
	NeedsSnapshot(partition int) bool
	// Offer takes the chunks of a partition, the oldest first. There are none if the store has no usable copy.
	Offer(row Row, chunks []*chunk.Chunk)
}

// A Row is a partition that this process owns.
type Row struct {
	Partition int
	Since     ring.Epoch // epoch at which the process became the owner
}

// How the Copier spends its time.
const (
	costShare   = 32                     // a round takes at most one part in so many of the time
	maxPause    = 15 * time.Second       // between two rounds, however long they take
	retryPause  = 5 * time.Second        // after a round that failed, at most
	lookEvery   = 250 * time.Millisecond // between two looks for cold partitions and changed policies
	callTimeout = 5 * time.Second        // of one call to the store
	closeTime   = 4 * time.Second        // for the last round; the store has another second to close
)

// A Copier copies the partitions of a node and replays cold ones. Its methods may be called
// by any goroutine.
type Copier struct {
	cfg     Config
	log     *slog.Logger
	metrics *metrics
	stop    context.CancelFunc
	done    sync.WaitGroup

	// The goroutine of Start alone uses the rest.

	cluster  string
	rows     [bucket.Partitions]row
	owned    []Row
	next     int     // where in owned the next round begins
	audited  int     // the place in owned whose copy was read back last
	waiting  []Value // could not be stored yet
	size     int     // bytes of waiting
	batch    int     // values of one call to the store
	buf      []byte
	scratch  *bucket.Store // for replays, nil before the first
	state    storedState
	complain complaint
	unsaved  error // see Unsaved
	reported bool  // see reportSealed
}

// New returns a Copier that does nothing yet.
func New(cfg Config) (*Copier, error) {
	cfg.Interval = cmp.Or(cfg.Interval, time.Second)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	c := &Copier{cfg: cfg, log: cfg.Log, metrics: newMetrics(), batch: maxBatch}
	c.complain.log = cfg.Log
	if cfg.Metrics != nil {
		if err := cfg.Metrics.Register(c.metrics); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Start begins to copy.
func (c *Copier) Start() {
	ctx, stop := context.WithCancel(context.Background())
	c.stop = stop
	c.done.Go(func() { c.run(ctx) })
}

// Close copies what has changed since the last round, for at most 5 s or until ctx ends, and
// closes the store. If the store does not take the changes, that is logged and is no error.
func (c *Copier) Close(ctx context.Context) error {
	if c.stop != nil {
		c.stop()
	}
	c.done.Wait()
	ctx, cancel := context.WithTimeout(ctx, closeTime)
	defer cancel()
	if ctx.Err() == nil && c.meet() {
		c.cold() // settles the partitions that came last
		// Those that had lost counts are copied only after their replay, which may use up the time.
		if err := cmp.Or(c.saveState(ctx), c.copyRows(ctx), c.replay(ctx), c.copyRows(ctx), c.unsettled()); err != nil {
			c.unsaved = err
			c.log.Warn("the last changes are missing from the snapshot", "err", err, "lag", c.Lag().Round(time.Second),
				condition.Event)
		}
	}
	return c.cfg.Store.Close()
}

// Unsaved returns, after Close, why the last changes are missing from the store, or nil if they are not.
func (c *Copier) Unsaved() error { return c.unsaved }

// Lag returns the age of the oldest change that the store may lack.
func (c *Copier) Lag() time.Duration { return c.metrics.lagging(time.Now()) }

// run copies until ctx ends. Replays and policies do not wait for the next round, unless the store
// fails.
func (c *Copier) run(ctx context.Context) {
	rounds, between := time.NewTimer(0), time.NewTimer(lookEvery)
	defer rounds.Stop()
	defer between.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-rounds.C:
			took, err := c.round(ctx)
			wait := pause(c.cfg.Interval, took)
			if err != nil {
				wait = min(wait, retryPause)
			}
			rounds.Reset(wait)
		case <-between.C:
			between.Reset(pause(lookEvery, c.look(ctx)))
		}
	}
}

// pause returns the time between the end of a round that took so long and the next one.
func pause(interval, took time.Duration) time.Duration {
	return max(interval-took, min((costShare-1)*took, maxPause))
}

// look replays cold partitions and copies the policies. It returns the time that copying took.
func (c *Copier) look(ctx context.Context) time.Duration {
	if c.complain.failing() || !c.meet() {
		return 0
	}
	err := c.replay(ctx)
	began := time.Now()
	if err = cmp.Or(err, c.saveState(ctx)); err != nil {
		c.complain.about(err)
	}
	return time.Since(began)
}

// round replays cold partitions, copies what changed and tends the store. It returns the time that
// it took without the replay, or 0 if it wrote the first copy of a partition, which says nothing about the cost of
// the next round. A step that fails does not keep the others from running: a store that
// is full gets room by tending.
func (c *Copier) round(ctx context.Context) (took time.Duration, err error) {
	met := time.Now() // partitions that come later are not in this round
	if !c.meet() {
		return 0, nil
	}
	err = c.replay(ctx)
	began := time.Now()
	hasFirstCopies := slices.ContainsFunc(c.owned, c.lacksCopy)
	if err = cmp.Or(err, c.saveState(ctx), c.copyRows(ctx), c.tend(ctx)); err == nil {
		if !slices.ContainsFunc(c.owned, c.merging) {
			c.metrics.copied(met)
		}
		c.reportSealed()
	}
	if ctx.Err() == nil {
		c.complain.about(err)
	}
	if hasFirstCopies && err == nil {
		return 0, nil
	}
	return time.Since(began), err
}

// lacksCopy reports whether the next round writes the first copy of a partition.
func (c *Copier) lacksCopy(o Row) bool {
	r := &c.rows[o.Partition]
	return r.settled && !r.whole
}

// merging reports whether a partition is not copied yet because the Merger works on its snapshot.
func (c *Copier) merging(o Row) bool {
	r := &c.rows[o.Partition]
	return r.offered && !r.settled
}

func (c *Copier) source() *source {
	return &source{store: c.cfg.Store, cluster: c.cluster, call: c.call}
}

// call runs one call to the store, bounded in time. Metrics name it op.
func (c *Copier) call(ctx context.Context, op string, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := f(ctx)
	if err != nil {
		c.metrics.errors.WithLabelValues(op).Inc()
	}
	return err
}

// A complaint logs that a store fails, at most once a minute, and that it works again.
type complaint struct {
	log   *slog.Logger
	since time.Time // of the first error; zero = all is well
	said  time.Time
}

const complaintPause = time.Minute

func (c *complaint) failing() bool { return !c.since.IsZero() }

func (c *complaint) about(err error) {
	switch now := time.Now(); {
	case errors.Is(err, context.Canceled):
	case err == nil && !c.since.IsZero():
		if !c.said.Before(c.since) {
			c.log.Info("snapshots are written again", "after", now.Sub(c.since).Round(time.Second))
		}
		c.since = time.Time{}
		condition.End(c.log, c)
	case err != nil:
		if c.since.IsZero() {
			c.since = now
		}
		if now.Sub(c.said) >= complaintPause {
			c.said = now
			c.log.Warn("the snapshot store fails; checks are not affected", "err", err, "for", now.Sub(c.since).Round(time.Second),
				condition.Until(c), condition.Alert("SnapshotStale"))
		}
	}
}
