package audit

import (
	"cmp"
	"context"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/security/audit/chain"
)

// expireEvery is how often rotated files are held against the retention.
const expireEvery = time.Hour

// A writer is the goroutine that stores the lines of a Log.
type writer struct {
	*Log
	checked   uint64 // index up to which the lines in memory were held against the files
	expiredAt int64  // when files were last held against the retention
	asks      int    // in vain, for the present gap
	askedAt   time.Time
}

func (w *writer) run(ctx context.Context) {
	if s, ok := w.sink.(*stream); ok {
		defer s.close()
	}
	for {
		last := ctx.Err() != nil
		w.report(w.step(ctx))
		if last {
			return
		}
		w.expire()
		select {
		case <-w.wake:
		case <-clock.Beat(lookEvery):
		case <-ctx.Done():
		}
	}
}

// step stores the lines that wait, and first those that are missing before them.
func (w *writer) step(ctx context.Context) error {
	for {
		recent := w.inMemory()
		var end chain.Line
		if err := w.onDisk(func() (err error) {
			end, err = w.endOfChain(recent)
			return err
		}); err != nil {
			return err
		}
		lines := since(recent, end.Index)
		if len(lines) == 0 {
			w.note(func() { w.stored, w.filling = w.checked, false })
			return nil
		}
		if !follows(lines[0], end) {
			w.note(func() { w.filling = true })
			older, patient := w.fetch(ctx, end, lines[0])
			if len(older) == 0 && patient {
				return nil
			}
			if len(older) > 0 {
				lines = older
			}
			if !follows(lines[0], end) {
				w.cfg.Logger.Error("the audit log has a gap: no member has the records that are missing",
					"after_index", end.Index, "before_index", lines[0].Index, condition.Event)
			}
		}
		lines = linked(lines)
		if err := w.onDisk(func() error { return w.sink.append(lines) }); err != nil {
			return err
		}
		w.asks = 0
		w.note(func() { w.stored, w.records = lines[len(lines)-1].Index, w.records+uint64(len(lines)) })
	}
}

// follows reports whether a line is the next after end, which is zero if nothing is stored.
func follows(line, end chain.Line) bool { return line.Prev == cmp.Or(end.Hash, chain.Origin) }

// linked returns lines up to their first gap.
func linked(lines []chain.Line) []chain.Line {
	for i := 1; i < len(lines); i++ {
		if !follows(lines[i], lines[i-1]) {
			return lines[:i]
		}
	}
	return lines
}

// endOfChain returns the newest stored line. It first moves the files away if they hold another chain than the
// lines in memory, as they do if audit_file has outlived a data directory.
func (w *writer) endOfChain(recent []chain.Line) (chain.Line, error) {
	end, err := w.sink.end()
	unchecked := since(recent, w.checked)
	if err != nil || len(unchecked) == 0 {
		return end, err
	}
	if w.files != nil && end.Hash != "" && w.otherChain(unchecked, end) {
		folder, err := w.files.setAside()
		if err != nil {
			return end, err
		}
		w.cfg.Logger.Error("the audit files hold another chain than the cluster's, and were moved", "to", folder, condition.Event)
		if end, err = w.sink.end(); err != nil {
			return end, err
		}
	}
	w.checked = unchecked[len(unchecked)-1].Index
	return end, nil
}

// otherChain reports whether lines cannot be of the chain that ends in end.
func (w *writer) otherChain(lines []chain.Line, end chain.Line) bool {
	for _, line := range lines {
		switch {
		case line.Index > end.Index:
			return line.Prev == chain.Origin
		case line.Index == end.Index:
			return line.Hash != end.Hash
		case line.Time > end.Time: // the clocks of two leaders may differ, so the file decides
			other := false
			err := w.files.scan(line.Index-1, func(stored chain.Line, _ *chain.Record) bool {
				other = stored.Hash != line.Hash
				return false
			})
			if err == nil && other {
				return true
			}
		}
	}
	return false
}

// onDisk runs f, and lets Err see if it hangs.
func (w *writer) onDisk(f func() error) error {
	set := func(t time.Time) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.began = t
	}
	set(time.Now())
	defer set(time.Time{})
	return f()
}

// note changes what mu guards, and wakes those that wait.
func (w *writer) note(change func()) {
	w.mu.Lock()
	change()
	w.mu.Unlock()
	w.news.Send()
}

// report notes how a step has ended.
func (w *writer) report(err error) {
	var was error
	w.note(func() { was, w.failed, w.steps = w.failed, err, w.steps+1 })
	switch {
	case err != nil && was == nil:
		w.cfg.Logger.Error("the audit log cannot be written: changes are refused until it can", "err", err,
			condition.Until(&w.failed), condition.Alert("AuditStopped"))
	case err == nil && was != nil:
		condition.End(w.cfg.Logger, &w.failed)
		w.cfg.Logger.Info("the audit log is written again")
	}
}

func (w *writer) expire() {
	now := w.cfg.Clock.Now()
	retention := cmp.Or(w.cfg.Retention, DefaultRetention)
	if w.files == nil || now-w.expiredAt < int64(min(expireEvery, retention)) {
		return
	}
	w.expiredAt = now
	condition.End(w.cfg.Logger, &w.expiredAt)
	if err := w.files.expire(now - int64(retention)); err != nil {
		w.cfg.Logger.Warn("expired audit files are not removed", "err", err, condition.Until(&w.expiredAt))
	}
}
