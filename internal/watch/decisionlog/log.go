// Package decisionlog writes denials, a share of allowed checks, and the events of emergencies and rollouts as
// lines of JSON.
//
// No check waits for the log. A line that finds no room in the queue of package jsonlog is dropped and counted,
// and a line of kind "dropped" says how many were.
package decisionlog

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/file/jsonlog"
)

// Config is what a Log is opened with.
type Config struct {
	Path    string  // a file, or - for standard output
	Allowed float64 // the share of allowed checks that get a line, 0 to 1
	Rate    int     // the most lines of checks a second
	Memory  int64   // the most bytes of the queue
	NodeID  string
	Clock   clock.Clock
	Metrics prometheus.Registerer
	Logger  *slog.Logger
}

// A Log is a decision log. It is safe for concurrent use.
type Log struct {
	cfg   Config
	lines sync.Pool // of *line
	out   *jsonlog.Log

	second atomic.Int64 // that taken counts, since the Unix epoch
	taken  atomic.Int64 // lines in it
}

// Open opens the file and starts to write to it. The caller closes the Log.
func Open(cfg Config) (*Log, error) {
	l := &Log{cfg: cfg}
	l.lines.New = func() any { return new(line) }
	dropped := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "weir_decision_log_dropped_total", Help: "Lines that are missing from the decision log.",
	})
	err := cfg.Metrics.Register(dropped)
	if err != nil {
		return nil, err
	}
	l.out, err = jsonlog.Open(jsonlog.Config{
		Name: "the decision log", Path: cfg.Path, Memory: cfg.Memory,
		Dropped: dropped, DroppedLine: l.droppedLine, Logger: cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Bytes returns the memory that the queue holds.
func (l *Log) Bytes() int64 { return l.out.Bytes() }

// Close writes the lines that wait, for at most a second, and stops the log.
func (l *Log) Close() { l.out.Close() }

// admit reports whether the line of a check at a time is within the rate, and may find room.
func (l *Log) admit(now int64) bool {
	if l.out.Full() {
		return false
	}
	second := now / int64(time.Second)
	if old := l.second.Load(); second > old && l.second.CompareAndSwap(old, second) {
		l.taken.Store(0)
	}
	rate := int64(l.cfg.Rate)
	return l.taken.Load() < rate && l.taken.Add(1) <= rate
}
