package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/auth"
)

// Bounds of an access log.
const (
	accessRate      = 100      // events a second, of each kind
	accessField     = 512      // bytes of a field
	accessQueue     = 1024     // events of each kind that wait for the disk
	accessFileBytes = 16 << 20 // after which a file is rotated
	accessRotated   = 7        // files that are kept beside the current one
)

// closeWait is how long a Close waits for a disk that hangs.
const closeWait = 2 * time.Second

// outcomes are the kinds of events. Each has a rate and a queue of its own, so a flood of one leaves room for
// the others. The last one stands for all other outcomes too.
var outcomes = [...]string{"unauthenticated", "denied", "allowed"}

// An AccessLog writes refused calls, failed logins and reads that reveal keys to a file, a line of JSON each.
// A nil AccessLog drops them.
type AccessLog struct {
	path     string
	clock    clock.Clock
	log      *slog.Logger
	maxBytes int64

	mu    sync.Mutex
	kinds [len(outcomes)]accessKind // guarded by mu

	wake    chan struct{}
	stop    chan struct{} // closed by Close
	done    chan struct{} // closed when run has returned
	closing sync.Once
}

// An accessKind holds the events of one kind that are not written yet.
type accessKind struct {
	second  int64 // since the Unix epoch
	taken   int   // in that second
	waiting []accessLine
	dropped int
}

type accessLine struct {
	Time       time.Time `json:"time"`
	Actor      string    `json:"actor"`
	Credential string    `json:"credential"`
	Address    string    `json:"address"`
	Action     string    `json:"action"`
	Object     string    `json:"object"`
	Reason     string    `json:"reason"`
	Outcome    string    `json:"outcome"`
	Dropped    int       `json:"dropped,omitempty"` // events of this outcome that are not in the file
}

// NewAccessLog starts an access log. Its file is made with the first event.
func NewAccessLog(path string, c clock.Clock, log *slog.Logger) *AccessLog {
	l := &AccessLog{
		path: path, clock: c, log: log, maxBytes: accessFileBytes,
		wake: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{}),
	}
	go l.run()
	return l
}

// Record notes an event, and never waits for the disk. Events beyond 100 a second of one outcome are only counted.
func (l *AccessLog) Record(e auth.Event) {
	if l == nil {
		return
	}
	now := time.Unix(0, l.clock.Now()).UTC()
	i := 0
	for i < len(outcomes)-1 && outcomes[i] != e.Outcome {
		i++
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	k := &l.kinds[i]
	if k.second != now.Unix() {
		k.second, k.taken = now.Unix(), 0
	}
	if k.taken >= accessRate || len(k.waiting) >= accessQueue {
		k.dropped++
		return
	}
	k.taken++
	k.waiting = append(k.waiting, accessLine{
		Time: now, Actor: field(e.Actor), Credential: field(e.Credential), Address: field(e.Address),
		Action: field(e.Action), Object: field(e.Object), Reason: field(e.Reason), Outcome: field(e.Outcome),
	})
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// field returns a bounded copy of s, which may be part of a large request.
func field(s string) string {
	if len(s) > accessField {
		return s[:accessField] + "…"
	}
	return strings.Clone(s)
}

// Close writes what waits, and stops the log.
func (l *AccessLog) Close() {
	if l == nil {
		return
	}
	l.closing.Do(func() { close(l.stop) })
	waitFor(l.done)
}

// waitFor waits until done is closed, or for closeWait.
func waitFor(done <-chan struct{}) {
	late := time.NewTimer(closeWait)
	defer late.Stop()
	select {
	case <-done:
	case <-late.C:
	}
}

func (l *AccessLog) run() {
	defer close(l.done)
	failed := false
	for last := false; !last; {
		counts := true // dropped events are reported once a second
		select {
		case <-l.wake:
			counts = false
		case <-clock.Beat(time.Second):
		case <-l.stop:
			last = true
		}
		lines, events := l.take(counts)
		if len(lines) == 0 {
			continue
		}
		err := l.write(lines)
		if err != nil {
			l.lose(events)
			if !failed {
				l.log.Error("the access log cannot be written: its events are only counted", "err", err, condition.Until(l))
			}
		} else {
			condition.End(l.log, l)
		}
		failed = err != nil
	}
}

// take returns the lines that wait, and for how many events of each kind they stand.
func (l *AccessLog) take(counts bool) (lines []accessLine, events [len(outcomes)]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.kinds {
		k := &l.kinds[i]
		lines, events[i], k.waiting = append(lines, k.waiting...), len(k.waiting), nil
		if counts && k.dropped > 0 {
			lines = append(lines, accessLine{Time: time.Unix(0, l.clock.Now()).UTC(), Action: "dropped", Outcome: outcomes[i], Dropped: k.dropped})
			events[i], k.dropped = events[i]+k.dropped, 0
		}
	}
	return lines, events
}

// lose counts events that could not be written as dropped.
func (l *AccessLog) lose(events [len(outcomes)]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, n := range events {
		l.kinds[i].dropped += n
	}
}

// write appends lines to the file. It opens the file each time, so others may move it away.
func (l *AccessLog) write(lines []accessLine) error {
	slices.SortStableFunc(lines, func(a, b accessLine) int { return a.Time.Compare(b.Time) })
	var text []byte
	for _, line := range lines {
		b, err := json.Marshal(line)
		if err != nil {
			return err
		}
		text = append(append(text, b...), '\n')
	}
	var size int64
	if info, err := os.Stat(l.path); err == nil {
		size = info.Size()
	}
	if size > 0 && size+int64(len(text)) > l.maxBytes {
		if err := l.rotate(); err != nil {
			return err
		}
		size = 0
	}
	f, err := os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(text); err != nil {
		_ = atomicfile.Truncate(f, size) // leaves no half line; the first error says more
	}
	return errors.Join(err, f.Close())
}

// rotate renames the file to NAME.1, and that one to NAME.2. The oldest is overwritten.
func (l *AccessLog) rotate() error {
	for i := accessRotated - 1; i > 0; i-- {
		err := atomicfile.Rename(fmt.Sprintf("%s.%d", l.path, i), fmt.Sprintf("%s.%d", l.path, i+1))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return atomicfile.Rename(l.path, l.path+".1")
}
