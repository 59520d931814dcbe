// Package crashloop keeps a policy version from crashing a node again and again.
//
// Some failures cannot be recovered from, such as running out of memory. A node therefore notes a
// version in a file before it parses it, and removes the note after a minute or when it stops in
// order. The end of a process counts against a noted version in two cases: the version was being
// compiled, or the Go runtime has reported a crash. A kill at any other time does not count.
//
// After two such ends in a row, the version is not admitted any more. Of several such versions the
// newest is blamed first, and the others after two more.
//
// A [List] is safe for concurrent use. It has one goroutine, which alone writes the file, and uses
// the runtime's clock. The file is not synced: it has to outlive the process, not the machine.
package crashloop

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/file/smallfile"
)

// period is how long a node has to run with a version before the version is trusted.
const period = time.Minute

const (
	maxBoots = 2                      // crashes in a row before a version is refused
	maxNotes = 1024                   // beyond that, the oldest version is trusted early
	diskWait = 250 * time.Millisecond // how long a call waits for the disk
)

// errCrashed is returned by Admit for a version that the node did not survive.
var errCrashed = errors.New("the node crashed twice while it compiled or first used this version: " +
	"apply a new one, or stop the node with SIGTERM and start it to try again")

// A note says that a version is being activated.
type note struct {
	Version   bucket.PolicyVersion `json:"activating"`
	Boots     int                  `json:"boots"` // starts in a row that followed a crash
	Compiling bool                 `json:"compiling,omitempty"`
	Refused   bool                 `json:"refused,omitempty"`
	since     time.Time            // in this process
}

// A List is the versions that are on probation or have failed it.
type List struct {
	path  string
	log   *slog.Logger
	saves chan chan struct{} // requests to write the file; each is closed when that is done
	stop  context.CancelFunc
	wg    sync.WaitGroup

	mu    sync.Mutex
	notes []note // guarded by mu; the oldest first
}

// Open reads the list in a file, and counts the end of the previous process if that was a crash. A file
// that cannot be read or written is logged and stops nothing.
func Open(path string, log *slog.Logger) *List {
	l := &List{path: path, log: log, saves: make(chan chan struct{}, 1)}
	raw, err := smallfile.Read(path)
	if err == nil {
		err = json.Unmarshal(raw, &l.notes)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.notes = nil
		log.Warn("the list of activating policy versions cannot be read: all are trusted", "file", path, "err", err, condition.Event)
	}
	slices.SortFunc(l.notes, func(a, b note) int { return cmp.Compare(a.Version, b.Version) })
	blamed, crashed := false, takeCrashReport(path)
	for i := range slices.Backward(l.notes) {
		n := &l.notes[i]
		if n.Boots++; !crashed && !n.Compiling {
			n.Boots = 0
		}
		n.Compiling, n.since = false, time.Now()
		n.Refused = n.Refused || n.Boots >= maxBoots && !blamed || n.Boots >= 2*maxBoots
		blamed = blamed || n.Refused
	}
	l.save()
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	l.wg.Go(func() { l.run(ctx) })
	return l
}

// Check returns an error if a version has failed its probation.
func (l *List) Check(version bucket.PolicyVersion) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.ContainsFunc(l.notes, func(n note) bool { return n.Version == version && n.Refused }) {
		return errCrashed
	}
	return nil
}

// Admit is Check, and notes that a version is being compiled, until Compiled is called. A version that
// is not on the list is put on probation.
func (l *List) Admit(version bucket.PolicyVersion) error { return l.admit(version, true) }

// Readmit is Admit for a version that was in force before. If it is not on the list, it stays trusted.
func (l *List) Readmit(version bucket.PolicyVersion) error { return l.admit(version, false) }

func (l *List) admit(version bucket.PolicyVersion, add bool) error {
	if l.begin(version, add) {
		l.flush()
	}
	return l.Check(version)
}

// begin marks a version as being compiled, and reports whether that has changed the list.
func (l *List) begin(version bucket.PolicyVersion, add bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.notes, func(n note) bool { return n.Version == version }); i >= 0 {
		n := &l.notes[i]
		if n.Refused || n.Compiling {
			return false
		}
		n.Compiling, n.since = true, time.Now()
		return true
	}
	if !add {
		return false
	}
	if len(l.notes) >= maxNotes {
		oldest := max(slices.IndexFunc(l.notes, func(n note) bool { return !n.Refused }), 0)
		l.notes = slices.Delete(l.notes, oldest, oldest+1)
	}
	l.notes = append(l.notes, note{Version: version, Compiling: true, since: time.Now()})
	return true
}

// Compiled notes that no version is being compiled.
func (l *List) Compiled() {
	l.mu.Lock()
	changed := false
	for i := range l.notes {
		changed = changed || l.notes[i].Compiling
		l.notes[i].Compiling = false
	}
	l.mu.Unlock()
	if changed {
		l.flush()
	}
}

// flush has the file written. It waits at most 250 ms for the disk, and not at all if the disk is behind already.
func (l *List) flush() {
	saved := make(chan struct{})
	select {
	case l.saves <- saved:
	default: // the request that waits will write this change too
		return
	}
	select {
	case <-saved:
	case <-time.After(diskWait):
	}
}

// trust removes the versions that have been on probation for a time, and reports whether there were any.
func (l *List) trust(after time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.notes)
	l.notes = slices.DeleteFunc(l.notes, func(n note) bool { return !n.Refused && time.Since(n.since) >= after })
	return len(l.notes) < before
}

func (l *List) run(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case saved := <-l.saves:
			l.save()
			close(saved)
		case <-tick.C:
			if l.trust(period) {
				l.save()
			}
		case <-ctx.Done():
			return
		}
	}
}

// save replaces the file. Calls must not overlap.
func (l *List) save() {
	l.mu.Lock()
	raw, err := json.Marshal(append([]note{}, l.notes...))
	l.mu.Unlock()
	if err == nil {
		err = os.WriteFile(l.path+".tmp", raw, 0o600)
	}
	if err == nil {
		err = atomicfile.Rename(l.path+".tmp", l.path)
	}
	if err != nil {
		l.log.Warn("the list of activating policy versions is not saved", "file", l.path, "err", err,
			condition.Until(l), condition.Alert("DataDirUnusable"))
	} else {
		condition.End(l.log, l)
	}
}

// Close notes that the node stops in order. Versions on probation are trusted, and those that failed it
// are tried again at the next start.
func (l *List) Close() {
	l.stop()
	l.wg.Wait()
	l.trust(0)
	l.mu.Lock()
	for i := range l.notes {
		l.notes[i].Boots, l.notes[i].Refused = 0, false
	}
	l.mu.Unlock()
	l.save()
}
