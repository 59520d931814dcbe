package stats

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/seal"
)

const (
	saveInterval = 2 * time.Minute
	closeTime    = 2 * time.Second // for the last write
	maxFileBytes = 64 << 20
)

// A file keeps the history in the data directory. It has one goroutine, which start begins and close ends. A system
// call cannot be cancelled, so that goroutine is left behind if the disk hangs.
type file struct {
	series *Series
	path   string
	keys   *seal.Keys
	log    *slog.Logger
	stop   chan struct{} // closed by close
	late   chan struct{} // closed when close has given up: the directory may be that of the next process
	done   chan error    // takes the result of the last write; nil before start
}

func newFile(s *Series, path string, keys *seal.Keys) *file {
	log := slog.New(collapse.New(s.cfg.Logger.Handler())).With("file", path)
	return &file{series: s, path: path, keys: keys, log: log, stop: make(chan struct{}), late: make(chan struct{})}
}

func (f *file) start() {
	f.done = make(chan error, 1)
	go func() { f.done <- f.run() }()
}

func (f *file) close() error {
	if f.done == nil {
		return nil
	}
	close(f.stop)
	patience := time.NewTimer(closeTime)
	defer patience.Stop()
	select {
	case err := <-f.done:
		return err
	case <-patience.C:
		close(f.late)
		return fmt.Errorf("%s: the disk has not responded within %s", f.path, closeTime)
	}
}

// run reads the file, and then writes it until close.
func (f *file) run() (err error) {
	damaged := false
	switch err := f.load(); {
	case errors.As(err, new(*format.NewerError)), seal.LacksKey(err):
		f.log.Warn("the statistics of checks are neither read nor saved", "err", err, condition.UntilRestart)
		return nil
	case err != nil:
		damaged = true
		f.log.Warn("the saved statistics of checks cannot be read: they start again from zero; limits are not affected", "err", err,
			condition.Event)
	}
	gaps := &f.series.gaps
	savedUntil := f.series.now()
	gaps.load(savedUntil, damaged)
	tick := time.NewTicker(saveInterval)
	defer tick.Stop()
	for {
		select {
		case <-f.stop:
			if err = f.save(err != nil); err == nil && f.checkInTime() == nil {
				gaps.save(0)
			}
			return err
		case <-gaps.changed:
			gaps.save(savedUntil)
		case <-tick.C:
			began := f.series.now()
			if err = f.save(err != nil); err != nil {
				f.log.Warn("the statistics of checks are not saved; checks are not affected", "err", err,
					condition.Until(f), condition.Alert("DataDirUnusable"))
			} else {
				condition.End(f.log, f)
				savedUntil = began
				gaps.save(savedUntil)
			}
		}
	}
}

func (f *file) load() error {
	in, err := os.Open(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	b, err := io.ReadAll(io.LimitReader(f.keys.Reader(seal.Stats, in), maxFileBytes))
	if err := errors.Join(err, in.Close()); err != nil {
		return err
	}
	sv, err := readSaved(b)
	if err != nil {
		return err
	}
	return f.series.restore(sv)
}

// save replaces the file if there is something new, or again is set. After a crash the old one or the new one is there.
func (f *file) save(again bool) error {
	sv := f.series.unsavedHistory(again)
	if sv == nil {
		return nil
	}
	if err := f.checkInTime(); err != nil {
		return err
	}
	temp, err := atomicfile.Stage(f.path, func(out io.Writer) error {
		w := bufio.NewWriterSize(f.keys.Writer(seal.Stats, out), 64<<10)
		if err := sv.write(w); err != nil {
			return err
		}
		return w.Flush()
	})
	if err != nil {
		return err
	}
	if err := f.checkInTime(); err != nil {
		return errors.Join(err, os.Remove(temp))
	}
	return atomicfile.Commit(temp, f.path)
}

func (f *file) checkInTime() error {
	select {
	case <-f.late:
		return errors.New("the node has stopped")
	default:
		return nil
	}
}
