// Package jsonlog writes lines of JSON to a file, a pipe or standard output, and never makes its callers wait.
//
// A caller puts its line into a bounded queue, which one goroutine writes out. No lock is held across I/O. A line
// that finds no room is dropped and counted, and a later line says how many were.
package jsonlog

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/condition"
)

const (
	closeWait  = time.Second // for a disk or pipe that hangs
	dropsPause = time.Second // between two lines about dropped ones
)

// Config is what a Log is opened with.
type Config struct {
	Name        string               // in messages, as "the decision log"
	Path        string               // a file, or - for standard output
	Memory      int64                // the most bytes of the queue
	Dropped     Counter              // counts the lines that are missing
	DroppedLine func(n int64) []byte // returns the line that tells of n missing ones
	Logger      *slog.Logger
}

// A Counter counts lines, as a counter of Prometheus does.
type Counter interface{ Add(float64) }

// A Log is a file of lines. It is safe for concurrent use.
type Log struct {
	cfg     Config
	queue   queue
	out     sink
	failing bool // the latest write failed; owned by run

	untold atomic.Int64 // dropped lines that no line has told of yet

	wake    chan struct{}
	stop    chan struct{} // closed by Close
	done    chan struct{} // closed when run has returned
	closing sync.Once
}

// Open opens the file and starts to write to it. The caller closes the Log.
func Open(cfg Config) (*Log, error) {
	out := &output{path: cfg.Path}
	if err := out.open(); err != nil {
		return nil, err
	}
	return start(out, cfg), nil
}

// New is Open for a writer, which the Log does not close. cfg needs no Path.
func New(w io.Writer, cfg Config) *Log { return start(writer{w}, cfg) }

func start(out sink, cfg Config) *Log {
	l := &Log{
		cfg: cfg, queue: queue{most: int(cfg.Memory / 2)}, out: out,
		wake: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{}),
	}
	go l.run()
	return l
}

// Full reports whether a line has found no room since the queue was last emptied.
func (l *Log) Full() bool { return l.queue.full.Load() }

// Bytes returns the memory that the queue holds.
func (l *Log) Bytes() int64 { return l.queue.held.Load() }

// Close writes the lines that wait, for at most a second, and stops the log.
func (l *Log) Close() {
	l.closing.Do(func() { close(l.stop) })
	late := time.NewTimer(closeWait)
	defer late.Stop()
	select {
	case <-l.done:
	case <-late.C:
		l.out.close() // ends a write to a named pipe
		l.cfg.Logger.Warn(l.cfg.Name+" takes no writes: its last lines are lost", "path", l.cfg.Path, condition.Event)
	}
}

// Put queues a copy of a line, or counts it as dropped. Other lines leave room for urgent ones.
func (l *Log) Put(text []byte, urgent bool) {
	if l.queue.add(text, urgent) {
		broadcast.Notify(l.wake)
	} else {
		l.Drop(1)
	}
}

// Drop counts lines that are missing.
func (l *Log) Drop(lines int64) {
	l.cfg.Dropped.Add(float64(lines))
	if l.untold.Add(lines) == lines {
		broadcast.Notify(l.wake)
	}
}

func (l *Log) run() {
	defer close(l.done)
	defer l.out.close()
	var text []byte
	var due <-chan time.Time // nil while nothing is dropped, so an idle log never wakes
	for last := false; !last; {
		tell := false
		select {
		case <-l.wake:
		case <-due:
			tell, due = true, nil
		case <-l.stop:
			tell, last = true, true
		}
		text = l.queue.swap(text)
		if lost := l.write(text); lost > 0 {
			l.Drop(int64(lost))
		}
		if n := l.untold.Load(); tell && n > 0 && l.write(l.cfg.DroppedLine(n)) == 0 {
			l.untold.Add(-n)
		}
		if due == nil && l.untold.Load() > 0 {
			due = time.After(dropsPause)
		}
	}
}

// write writes lines, and returns how many of them are lost.
func (l *Log) write(text []byte) (lost int) {
	if len(text) == 0 {
		return 0
	}
	n, err := l.out.write(text)
	switch {
	case err != nil && !l.failing:
		l.cfg.Logger.Error(l.cfg.Name+" cannot be written: its lines are only counted", "err", err, condition.Until(l))
	case err == nil && l.failing:
		condition.End(l.cfg.Logger, l)
		l.cfg.Logger.Info(l.cfg.Name + " is written again")
	}
	l.failing = err != nil
	return bytes.Count(text[n:], newline)
}
