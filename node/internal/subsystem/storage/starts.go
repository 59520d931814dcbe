package storage

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/storage/statefile"
)

const (
	// A node keeps restarting if it has restarted manyRestarts times within restartWindow. Kubernetes waits up to five
	// minutes before each restart.
	manyRestarts  = 3
	restartWindow = 30 * time.Minute
	// stableAfter is how long the node must then run for that to be over. After a crash, it must also run twice as long as
	// its last process did.
	stableAfter = 100 * time.Second
)

// starts is the record of a node's latest starts in its data directory.
type starts struct {
	file *statefile.File

	Times   []time.Time `json:"times"`   // the oldest first
	Stopped bool        `json:"stopped"` // the last process has stopped in order
}

// recordStart records this start, and, when ctx ends, whether the node stops in order.
func (s *Storage) recordStart(ctx context.Context) {
	dir := statefile.Dir{Path: s.cfg.DataDir, Keys: s.Keys, Logger: s.cfg.Log}
	record := starts{file: dir.File("starts", format.Starts)}
	record.begin(time.Unix(0, s.cfg.Clock.Now()), s.cfg.Log)
	<-ctx.Done()
	// A write may delay the stop, so it is left out if the next start would not read it or the disk hangs.
	if s.member.Draining() && len(record.Times) >= manyRestarts && s.member.Store.Status().Disk == nil {
		record.save(true)
	}
}

// begin records that the node starts, and logs if it keeps restarting.
func (s *starts) begin(now time.Time, log *slog.Logger) {
	s.file.Load(func(content []byte) error { return json.Unmarshal(content, s) })
	earlier := slices.DeleteFunc(s.Times, func(at time.Time) bool { return now.Sub(at) > restartWindow || at.After(now) })
	earlier = earlier[max(len(earlier)-manyRestarts, 0):]
	began := time.Now()
	switch {
	case len(earlier) < manyRestarts:
	case s.Stopped:
		log.Warn("this node has restarted often, the last time after a clean shutdown", "restarts", manyRestarts,
			"within", now.Sub(earlier[0]).Round(time.Second),
			condition.While(func() bool { return time.Since(began) < stableAfter }), condition.Note)
	default:
		stable := max(stableAfter, 2*now.Sub(earlier[len(earlier)-1]))
		log.Warn("this node keeps restarting: read the end of its last process's log, and what its supervisor reports",
			"restarts", manyRestarts, "within", now.Sub(earlier[0]).Round(time.Second), "last_stop_was_orderly", false,
			condition.While(func() bool { return time.Since(began) < stable }))
	}
	s.Times = append(earlier, now)
	s.save(false)
}

func (s *starts) save(stopped bool) {
	s.Stopped = stopped
	content, _ := json.Marshal(s) // it fails only for a year beyond 9999
	s.file.Save(content)
}
