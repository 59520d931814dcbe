// Package stats counts checks exactly: by domain and by policy, over seven days.
//
// A batch adds its counts to atomic counters, one row for each domain and each policy. The first batch of a
// second moves the counters into a backlog. [Series.Run] and questions move the backlog into the history, which
// has its own lock, so no check waits for a question or for the disk.
//
// If memory is short, the quietest policies and then the quietest domains are counted under the name _other.
// The totals stay exact.
package stats

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/base/varint"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/internal/watch"
)

// Bounds that hold however much memory is given. They keep an answer below 4 MiB, and the file below maxFileBytes.
const (
	maxNameBytes    = 8 << 20
	maxHistoryBytes = 48 << 20
)

// A Series is safe for concurrent use.
type Series struct {
	cfg   watch.Config
	asker *fanout.Asker
	file  *file // nil without a data directory
	gaps  gaps

	rows   *rows
	took   [bins]atomic.Uint64 // calls by their time
	second atomic.Int64        // since the Unix epoch, that the counters belong to; stored under rows.mu
	behind chan struct{}       // tells Run that there is a backlog

	backlog []byte // guarded by rows.mu: seconds, each followed by its entries as one field

	mu      sync.Mutex // guards the rest; it is taken before rows.mu
	history history
	spare   []byte // the next backlog
	swept   int64  // the hour of the last sweep
	unsaved bool
	held    atomic.Int64 // bytes of the history and the backlog; stored under mu
}

// New returns a Series. It keeps its history in the folder dir, unless that is empty.
func New(cfg watch.Config, dir string, keys *seal.Keys) *Series {
	s := &Series{cfg: cfg, rows: newRows(min(cfg.Memory/2, maxNameBytes)), behind: make(chan struct{}, 1)}
	s.asker = fanout.NewAsker(cfg.Members, cfg.Logger)
	s.gaps.changed, s.gaps.present = make(chan struct{}, 1), map[string]presence{}
	s.gaps.began, s.gaps.inMemory = s.now(), true
	if dir != "" {
		s.file = newFile(s, filepath.Join(dir, seal.Stats), keys)
		s.gaps.file = statefile.Dir{Path: dir, Keys: keys, Logger: cfg.Logger}.File("stats-gaps", format.StatsGaps)
	}
	gapsTopic.Handle(cfg.Members, s.answerGaps)
	departuresTopic.Handle(cfg.Members, s.answerDepartures)
	cfg.Members.Handle(topic, s.answer)
	return s
}

// Run keeps the history up to date until ctx ends. It begins to read and write the file, which Close ends.
func (s *Series) Run(ctx context.Context) {
	if s.file != nil {
		s.file.start()
	}
	s.readTable()
	for beat := clock.Beat(tableInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-beat:
			s.readTable()
			beat = clock.Beat(tableInterval)
		case <-s.behind:
			s.mu.Lock()
			s.settleLocked()
			s.mu.Unlock()
		}
	}
}

// Close writes the history. It is called after Run has returned, and waits for the disk for closeTime at most.
func (s *Series) Close() error {
	if s.file == nil {
		return nil
	}
	return s.file.close()
}

// Bytes returns the memory that is held.
func (s *Series) Bytes() int64 { return fixedBytes + s.rows.bytes() + s.held.Load() }

// fixedBytes is about what an empty Series takes.
const fixedBytes = 4 << 10

// turn begins a new second. If another goroutine is reading the counters, the batch counts in the second before.
// Only the first batches after a pause wait for that goroutine, since they would count in a time long past.
func (s *Series) turn(second int64) {
	if second > s.second.Load()+1 {
		s.rows.mu.Lock()
	} else if !s.rows.mu.TryLock() {
		return
	}
	if second > s.second.Load() {
		s.drainLocked()
		s.second.Store(second)
		s.rows.last.Store(nil)
	}
	s.rows.mu.Unlock()
	select {
	case s.behind <- struct{}{}:
	default:
	}
}

// drainLocked moves the counters into the backlog. rows.mu is held.
func (s *Series) drainLocked() {
	second, before := s.second.Load(), len(s.backlog)
	b, from := beginField(varint.Append(s.backlog, uint64(second)))
	for bin := range s.took {
		b = appendEntry(b, uint32(bin), counts{take(&s.took[bin])})
	}
	for _, r := range s.rows.byID {
		if r == nil {
			continue
		}
		var c counts
		for i := range c {
			c[i] = take(&r.counts[i])
		}
		if c != (counts{}) {
			b, r.used = appendEntry(b, r.id, c), second
		}
	}
	if s.backlog = endField(b, from); len(b) == from {
		s.backlog = b[:before]
	}
}

// take empties a counter, without a write if it is empty.
func take(n *atomic.Uint64) uint64 {
	if n.Load() == 0 {
		return 0
	}
	return n.Swap(0)
}

// settleLocked moves all that was counted into the history, and brings that within its memory.
func (s *Series) settleLocked() {
	s.rows.mu.Lock()
	s.drainLocked()
	backlog := s.backlog
	s.backlog, s.history.rows = s.spare[:0], append(s.history.rows[:0], s.rows.byID...)
	s.rows.mu.Unlock()
	for in := readerOf(backlog); in.More(); {
		second, entries := int64(in.Number()), in.field()
		for t := range tiers {
			s.history.add(t, second/tiers[t].step, entries)
		}
		s.unsaved = true
	}
	if s.spare = backlog; int64(cap(backlog)) > s.cfg.Memory/32 {
		s.spare = nil
	}
	now := s.now()
	s.history.expire(now)
	if hour := now / hourSeconds; hour != s.swept {
		s.swept = hour
		s.sweepLocked(now)
	}
	buffers := s.cfg.Memory / 16 // for the backlog and the spare
	s.history.fit(min(s.cfg.Memory-fixedBytes-s.rows.bytes()-buffers, maxHistoryBytes))
	s.held.Store(s.history.bytes() + 2*int64(cap(s.spare)))
}

// sweepLocked frees the rows that are not needed any more.
func (s *Series) sweepLocked(now int64) {
	if gone := s.rows.sweep(now, s.cfg.Policies()); len(gone) > 0 {
		s.history.fold(gone)
		s.rows.free(gone)
	}
}

// now returns the seconds since the Unix epoch.
func (s *Series) now() int64 { return s.cfg.Clock.Now() / int64(time.Second) }
