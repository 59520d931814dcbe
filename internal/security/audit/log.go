package audit

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/security/audit/chain"
)

// DefaultRetention is how long rotated files are kept unless it is set.
const DefaultRetention = 400 * 24 * time.Hour

// Bounds of the lines in memory, in bytes of their text. Lines that are dropped before they are written are
// fetched from other nodes later.
const (
	keptBytes    = 1 << 20
	waitingBytes = 32 << 20
)

const (
	lookEvery = time.Second     // between two looks at the file while nothing is written
	hangTime  = 5 * time.Second // after which a write counts as failed
	flushWait = time.Second
	retryWait = 250 * time.Millisecond
)

// Config is what a Log is made of.
type Config struct {
	Path      string        // of the file, a device or a pipe; "" = the newest lines are only kept in memory
	Mark      string        // a file that notes how far a device or a pipe was written; "" = none
	Retention time.Duration // of rotated files; 0 = DefaultRetention
	// Ask puts a question to [Log.Answer] at all other members, and returns their answers and how many gave none.
	// nil = there are no others.
	Ask    func(ctx context.Context, question []byte) (answers [][]byte, silent int)
	Clock  clock.Clock
	Logger *slog.Logger
}

// A sink stores lines.
type sink interface {
	// end returns the newest line that is stored, zero for none, and an error if no further one could be.
	end() (chain.Line, error)
	// append stores lines. It is called after end has succeeded.
	append(lines []chain.Line) error
}

// A Log is one node's copy of the audit chain.
type Log struct {
	cfg   Config
	sink  sink   // nil = there is none
	files *files // sink, if it can be read

	mu      sync.Mutex
	recent  []chain.Line // guarded by mu, as is all below: the newest lines. No element is ever changed
	bytes   int          // of recent
	stored  uint64       // index up to which lines are known to be stored
	records uint64       // that this process has stored
	steps   uint64       // tries to store what waits
	failed  error        // of the last try
	began   time.Time    // of the work on the disk that is under way; zero = none
	filling bool         // lines wait for older ones from other nodes

	news broadcast.Broadcast // stored, failed or filling has changed
	wake chan struct{}
	stop context.CancelFunc // nil = no writer was started
	done chan struct{}      // closed when the writer has returned
}

// New returns a log that keeps its lines in memory until Start.
func New(cfg Config) *Log {
	l := &Log{cfg: cfg, wake: make(chan struct{}, 1), done: make(chan struct{})}
	switch {
	case cfg.Path == "":
	case IsStream(cfg.Path):
		l.sink = &stream{path: cfg.Path, mark: cfg.Mark}
	default:
		l.files = &files{path: cfg.Path, maxBytes: maxFileBytes}
		l.sink = l.files
	}
	return l
}

// Start begins to write the log. A file that cannot be written is no error here: [Log.Err] reports it until it can.
func (l *Log) Start() {
	if l.sink == nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	tried := l.news.Next()
	go func() {
		defer close(l.done)
		(&writer{Log: l}).run(ctx)
	}()
	waitFor(tried)
}

// Close writes the lines that wait, and stops the log. It leaves a write that hangs behind.
func (l *Log) Close() {
	if l != nil && l.stop != nil {
		l.stop()
		waitFor(l.done)
	}
}

// Add takes lines of the chain, in their order. It skips those that it has, and never waits for the disk.
func (l *Log) Add(lines []chain.Line) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range lines {
		if line.Index <= l.newestLocked() {
			continue
		}
		l.recent, l.bytes = append(l.recent, line), l.bytes+len(line.Text)
		if l.sink == nil {
			l.stored, l.records = line.Index, l.records+1
		}
	}
	for l.bytes > waitingBytes || l.bytes > keptBytes && l.recent[0].Index <= l.stored {
		l.recent, l.bytes = l.recent[1:], l.bytes-len(l.recent[0].Text)
	}
	broadcast.Notify(l.wake)
}

func (l *Log) newestLocked() uint64 {
	if len(l.recent) == 0 {
		return 0
	}
	return l.recent[len(l.recent)-1].Index
}

// inMemory returns the lines in memory. The caller must not change them.
func (l *Log) inMemory() []chain.Line {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.recent)
}

// since returns the lines whose index is higher than index.
func since(lines []chain.Line, index uint64) []chain.Line {
	return lines[sort.Search(len(lines), func(i int) bool { return lines[i].Index > index }):]
}

var errHangs = errors.New("a write hangs")

// Err returns why lines cannot be stored, nil while they can.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.began.IsZero() && time.Since(l.began) > hangTime {
		return errHangs
	}
	return l.failed
}

// Writable is Err, but first tries a file that has failed once more: it may just have been repaired.
func (l *Log) Writable() error {
	if err := l.Err(); err == nil || errors.Is(err, errHangs) {
		return err
	}
	l.mu.Lock()
	steps := l.steps
	l.mu.Unlock()
	late := time.NewTimer(retryWait)
	defer late.Stop()
	for {
		news := l.news.Next()
		l.mu.Lock()
		tried, err := l.steps > steps+1, l.failed // the step that was under way may have begun before the repair
		l.mu.Unlock()
		if tried || err == nil {
			return err
		}
		broadcast.Notify(l.wake)
		select {
		case <-news:
		case <-late.C:
			return err
		}
	}
}

// Flush waits for at most a second until the lines that were added are stored.
func (l *Log) Flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, flushWait)
	defer cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	for newest := l.newestLocked(); l.stored < newest && l.failed == nil && !l.filling && ctx.Err() == nil; {
		news := l.news.Next()
		l.mu.Unlock()
		select {
		case <-news:
		case <-ctx.Done():
		}
		l.mu.Lock()
	}
}

var (
	upDesc      = prometheus.NewDesc("weir_audit_up", "Whether the audit log can be written; while it cannot, changes are refused.", nil, nil)
	recordsDesc = prometheus.NewDesc("weir_audit_records_total", "Records that this process has added to its audit log.", nil, nil)
)

// Describe implements prometheus.Collector.
func (l *Log) Describe(ch chan<- *prometheus.Desc) {
	ch <- upDesc
	ch <- recordsDesc
}

// Collect implements prometheus.Collector.
func (l *Log) Collect(ch chan<- prometheus.Metric) {
	up := 1.0
	if l.Err() != nil {
		up = 0
	}
	l.mu.Lock()
	records := l.records
	l.mu.Unlock()
	ch <- prometheus.MustNewConstMetric(upDesc, prometheus.GaugeValue, up)
	ch <- prometheus.MustNewConstMetric(recordsDesc, prometheus.CounterValue, float64(records))
}
