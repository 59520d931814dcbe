package localcopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/recovery"
)

// A Node knows whose counts its store has, and hands copies to their owners.
type Node interface {
	// Held returns the stamp that a copy of a partition would have now. ok is false unless the store has all of it.
	Held(partition int) (s recovery.Stamp, ok bool)
	// Spares returns the copies that wait for their owners.
	Spares() []recovery.Copy
	// Loaded takes the copies that the file had at the start. It is called at least once.
	Loaded([]recovery.Copy)
}

// Config configures a Writer.
type Config struct {
	Path    string
	Keys    *seal.Keys    // nil = the file is plain
	Cluster func() string // id of the cluster, empty until it has one
	Buckets *bucket.Store
	Node    Node
	Now     func() int64 // decision time
	// MaxBytes is how much of the file is read into memory at most.
	MaxBytes int64
	// Interval lies between the beginnings of two rounds; rounds that take long have longer intervals.
	Interval time.Duration
	Logger   *slog.Logger
}

// How a Writer spends its time.
const (
	costShare  = 32               // a round takes at most one part in so many of the time
	maxPause   = 15 * time.Second // between two rounds, however long they take
	retryPause = 5 * time.Second  // after a round that failed
	fullPause  = time.Minute      // after a round that filled the disk, which raft's log needs too
	stallTime  = 30 * time.Second // for one read of the file, and for one round
	closeTime  = 8 * time.Second  // for the last round
	killTime   = time.Second      // for a round that is under way, if no last one is wanted
)

// A Writer reads the file at the start, and then keeps it up to date. It is a [prometheus.Collector].
type Writer struct {
	cfg  Config
	log  *slog.Logger
	stop chan bool     // takes whether a last round is wanted
	done chan struct{} // closed when the goroutine has ended; nil before Start

	copied atomic.Pointer[time.Time] // when the last round began that ended well
	bytes  atomic.Int64              // of the file

	failed atomic.Pointer[error] // of the newest round

	out output // only the goroutine of Start uses it
}

// New returns a Writer that does nothing yet.
func New(cfg Config) *Writer {
	w := &Writer{cfg: cfg, log: slog.New(collapse.New(cfg.Logger.Handler())).With("file", cfg.Path), stop: make(chan bool, 1)}
	w.out.cfg = &w.cfg
	w.copied.Store(new(time.Now()))
	return w
}

// Start reads the file in the background, and then begins to write it.
func (w *Writer) Start() {
	w.done = make(chan struct{})
	go func() {
		defer close(w.done)
		if w.load() {
			w.run()
		}
	}()
}

// Close writes what has changed since the last round, unless ctx has ended. It waits for the disk until ctx
// ends, and for closeTime at most. It returns an error if the last changes were to be written, and are not.
func (w *Writer) Close(ctx context.Context) error {
	if w.done == nil {
		return nil
	}
	last, patience := ctx.Err() == nil, closeTime
	w.stop <- last
	if !last { // a round that is under way should not write into the directory of the next process
		ctx, patience = context.WithoutCancel(ctx), killTime
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var err error
	select {
	case <-w.done:
		err = w.Failure()
	case <-ctx.Done():
		err = errors.New("the disk is too slow")
	}
	if err == nil || !last {
		return nil
	}
	return fmt.Errorf("the counts of the last %v are not saved in %s, which keeps the earlier ones: %w", w.Lag().Round(time.Second), w.cfg.Path, err)
}

// Failure returns why the newest round has failed, or nil.
func (w *Writer) Failure() error {
	if err := w.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Lag returns the age of the oldest change that the file may lack.
func (w *Writer) Lag() time.Duration { return time.Since(*w.copied.Load()) }

// load gives the node the copies in the file, and reports whether the file may be replaced.
func (w *Writer) load() bool {
	slow := time.AfterFunc(stallTime, func() {
		w.log.Warn("the local copy of counts takes long to read: the node starts without it, and adds it later", condition.Event)
		w.cfg.Node.Loaded(nil)
	})
	copies, err := w.cfg.read(func() { slow.Reset(stallTime) })
	slow.Stop()
	for i := range copies {
		copies[i].Outdated = copies[i].Outdated || err != nil
	}
	w.cfg.Node.Loaded(copies)
	switch {
	case errors.As(err, new(*format.NewerError)), seal.LacksKey(err):
		w.log.Warn("the local copy of counts is neither read nor written", "err", err,
			condition.UntilRestart, condition.Alert("LocalCopyStale"))
		return false
	case err != nil:
		w.log.Warn("the local copy of counts is not read to its end: counts that no other node has may be lost", "err", err, "copies", len(copies),
			condition.Event)
	}
	return true
}

// A watchedReader calls progress after each read.
type watchedReader struct {
	io.Reader
	progress func()
}

func (r watchedReader) Read(b []byte) (int, error) {
	defer r.progress()
	return r.Reader.Read(b)
}

// read returns the copies in the file, and calls progress whenever the disk has answered.
func (c *Config) read(progress func()) ([]recovery.Copy, error) {
	f, err := os.Open(c.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	copies, err := read(c.Keys.Reader(seal.Counts, watchedReader{f, progress}), min(info.Size(), c.MaxBytes), c.Cluster())
	if err == nil && info.Size() > c.MaxBytes {
		err = fmt.Errorf("it has %d bytes, and at most %d are read: was bucket_memory lowered?", info.Size(), c.MaxBytes)
	}
	return copies, err
}

// run writes until Close.
func (w *Writer) run() {
	defer w.out.abandon()
	next := time.NewTimer(w.cfg.Interval)
	defer next.Stop()
	for {
		select {
		case <-next.C:
			next.Reset(w.round(false))
		case last := <-w.stop:
			if last {
				w.round(true)
			}
			return
		}
	}
}

// round brings the file up to date, and returns the pause until the next round.
func (w *Writer) round(last bool) time.Duration {
	began := time.Now()
	stalled := time.AfterFunc(stallTime, func() {
		w.out.release()
		w.log.Warn("the local copy of counts falls behind: the disk is too slow; checks are not affected",
			condition.Until(w), condition.Alert("LocalCopyStale"))
	})
	defer stalled.Stop()
	err := w.out.write(last)
	took := time.Since(began) // waiting for the disk costs no processor time
	if err == nil {           // an incomplete file must not replace the last good one
		err = w.out.commit()
	}
	w.failed.Store(&err)
	if err != nil {
		return w.fail(err)
	}
	condition.End(w.log, w)
	w.copied.Store(&began)
	w.bytes.Store(w.out.size)
	return max(w.cfg.Interval-time.Since(began), min((costShare-1)*took, maxPause))
}

// fail stops writing to the present file, which stays as the last good copy, and returns the pause until the next attempt.
func (w *Writer) fail(err error) time.Duration {
	w.out.abandon()
	if !atomicfile.DiskFull(err) {
		w.log.Warn("the local copy of counts is not written; checks are not affected", "err", err,
			condition.Until(w), condition.Alert("LocalCopyStale"))
		return retryPause
	}
	w.log.Warn("the disk is full, so the local copy of counts falls behind: make room; checks are not affected", "err", err,
		condition.Until(w), condition.Alert("LocalCopyStale"))
	return fullPause
}

// Remove deletes the copy at a path, if there is one.
func Remove(path string) error {
	for _, file := range []string{path + unfinished, path} {
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

var (
	lagDesc   = prometheus.NewDesc("weir_local_copy_lag_seconds", "Age of the oldest change that the copy of counts in the data directory may lack.", nil, nil)
	bytesDesc = prometheus.NewDesc("weir_local_copy_bytes", "Size of the copy of counts that this process keeps in the data directory.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (w *Writer) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(w, ch) }

// Collect implements [prometheus.Collector].
func (w *Writer) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(lagDesc, prometheus.GaugeValue, w.Lag().Seconds())
	ch <- prometheus.MustNewConstMetric(bytesDesc, prometheus.GaugeValue, float64(w.bytes.Load()))
}
