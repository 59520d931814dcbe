// Package serverlog is the log of weir serve and weir proxy. A reader that stalls or exits never stops the process: lines
// wait in a bounded queue, and those that cannot be written are dropped and counted.
package serverlog

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/cli/systemd"
)

// listedFor is for how long dropped lines stay a trouble once the log is written again.
const listedFor = 2 * time.Minute

// A Log is a logger with a list of troubles, and the two standard streams behind queues. It is safe for concurrent use.
type Log struct {
	*slog.Logger
	Out, Err *Stream
	// Dropped is the metric of the lines that are missing.
	Dropped prometheus.Counter

	lines    atomic.Int64 // that were dropped
	lastDrop atomic.Pointer[time.Time]
}

// Open returns a log of a level and a format, which writes to stderr. The caller closes it.
func Open(stdout, stderr io.Writer, level, format string) (*Log, error) {
	handler, err := handlerOf(level, format, systemd.IsJournal(stderr))
	if err != nil {
		return nil, err
	}
	l := &Log{Dropped: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "weir_log_dropped_total", Help: "Lines of the process's own log that were dropped because its reader stalled or exited.",
	})}
	l.Out = newStream(stdout, dropCounter{l}, func(int64) []byte { return nil })
	l.Err = newStream(stderr, dropCounter{l}, func(lines int64) []byte {
		var line bytes.Buffer
		slog.New(handler(&line)).Error("lines of this log were dropped", "lines", lines, condition.Event)
		return line.Bytes()
	})
	l.Logger, _ = condition.Attach(slog.New(handler(l.Err)))
	if stderr == io.Writer(os.Stderr) {
		log.SetOutput(l.Err) // libraries use the standard logger
	}
	return l, nil
}

// Close writes the lines that wait, for at most a second for each stream. It reports whether a write to stderr hangs.
func (l *Log) Close() (stalled bool) {
	l.Out.queue.Close()
	l.Err.queue.Close()
	return l.Err.target.writing.Load()
}

type dropCounter struct{ log *Log }

// Add counts dropped lines and lists them as a trouble. It cannot log, because it may be called while a line is logged.
func (c dropCounter) Add(lines float64) {
	l, now := c.log, time.Now()
	l.Dropped.Add(lines)
	l.lastDrop.Store(&now)
	r := slog.NewRecord(now, slog.LevelWarn, "lines of the log are dropped: check the program that reads this node's output", 0)
	r.AddAttrs(slog.Int64("lines", l.lines.Add(int64(lines))), condition.While(l.dropping))
	condition.Withheld(l.Handler(), r)
}

func (l *Log) dropping() bool {
	stderr := l.Err.target
	return time.Since(*l.lastDrop.Load()) < listedFor || stderr.writing.Load() || stderr.failed.Load()
}

// handlerOf returns a function that makes handlers of a level and a format.
func handlerOf(level, format string, journal bool) (func(io.Writer) slog.Handler, error) {
	var least slog.Level
	err := least.UnmarshalText([]byte(level))
	if err != nil || strings.ContainsAny(level, "+-") {
		return nil, fmt.Errorf("--log-level: %q is not debug, info, warn or error", level)
	}
	opts := &slog.HandlerOptions{Level: least}
	var handler func(io.Writer) slog.Handler
	switch format {
	case "text":
		handler = func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, opts) }
	case "json":
		handler = func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, opts) }
	default:
		return nil, fmt.Errorf("--log-format: %q is not text or json", format)
	}
	if journal {
		return func(w io.Writer) slog.Handler { return systemd.Handler(w, handler) }, nil
	}
	return handler, nil
}
