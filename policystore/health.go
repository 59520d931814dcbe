package policystore

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
)

// How a disk is found to hang or to fail.
const (
	diskLook  = 250 * time.Millisecond
	hungLooks = 8 // looks at one and the same write: 2 s, and longer on a machine that is too busy to look
	slowLooks = 3 // looks at one and the same write: at least 0.5 s
	diskProbe = 4 // looks between two writes that try a disk which failed
)

// errDisk is wrapped by the errors of operations that are refused while the disk hangs or fails.
var errDisk = errors.New("the disk of this node's data dir takes no write")

// watchDisk gives up raft's connections while the disk takes no write, and with them the
// lead: the other voters elect a leader that can write. raft itself sends heartbeats on.
func (s *Store) watchDisk() {
	d := s.group.disk
	var last uint64 // the write that was under way at the last look
	looks := 0      // at that write, or since the disk failed
	var slow slowWrites
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-clock.Beat(diskLook):
		}
		writing, failed := d.Writes()
		if writing != last {
			last, looks = writing, 0
		}
		looks++
		if writing != 0 && looks == slowLooks {
			slow.record(s.log)
		}
		switch {
		case writing != 0 && looks >= hungLooks:
			s.diskFails(fmt.Errorf("%w: one hangs", errDisk))
		case writing != 0:
		case failed != nil:
			s.diskFails(fmt.Errorf("%w: %w", errDisk, failed))
			if looks%diskProbe == 0 {
				s.work.Go(func() { _ = d.Retry() }) // the next look sees what it gave
			}
		default:
			s.diskFails(nil)
		}
	}
}

// slowWrites has the times of the last slow writes, the oldest first.
type slowWrites [3]time.Time

// record adds a slow write. Three within a minute are a trouble for the next two minutes.
func (w *slowWrites) record(log *slog.Logger) {
	now := time.Now()
	*w = slowWrites{w[1], w[2], now}
	if now.Sub(w[0]) < time.Minute {
		log.Warn("writes to the data dir take over half a second: changes and drains are slow, and may run out of time",
			condition.While(func() bool { return time.Since(now) < 2*time.Minute }), condition.Alert("DiskFails"))
	}
}

// diskFails notes why the disk takes no write, nil if it does.
func (s *Store) diskFails(err error) {
	was := s.disk.Load()
	switch {
	case err != nil && was == nil:
		s.disk.Store(&err)
		s.group.streams.Refuse(true)
		s.log.Error("raft's connections are closed until the disk takes writes: another voter has to lead", "err", err,
			condition.While(func() bool { return s.disk.Load() != nil }), condition.Alert("DiskFails"))
	case err == nil && was != nil:
		s.disk.Store(nil)
		s.group.streams.Refuse(false)
		s.log.Info("the disk takes writes again")
	default:
		return
	}
	s.news.Send()
}

// diskError returns why the disk takes no write, nil if it does.
func (s *Store) diskError() error {
	if e := s.disk.Load(); e != nil {
		return *e
	}
	return s.damage()
}
