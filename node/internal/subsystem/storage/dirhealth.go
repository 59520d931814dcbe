package storage

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/storage/dirfiles"
	"github.com/weir-io/weir/node/internal/subsystem"
)

// checkDirEvery is how often a node checks its data directory.
const checkDirEvery = time.Second

// dirHealth is what the last check of the data directory found.
type dirHealth struct {
	watch *dirfiles.Watch
	fault atomic.Pointer[string] // nil if there is none
}

// watchDir prepares the checks of the data directory, and registers their metric.
func (s *Storage) watchDir() (err error) {
	if s.health.watch, err = dirfiles.NewWatch(s.cfg.DataDir); err != nil {
		return err
	}
	return s.cfg.Metrics.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "weir_data_dir_usable", Help: "Whether the data directory is still there and can be written.",
	}, func() float64 {
		if s.DirFault() != "" {
			return 0
		}
		return 1
	}))
}

// DirFault says what is wrong with the data directory, or returns "".
func (s *Storage) DirFault() string {
	if fault := s.health.fault.Load(); fault != nil {
		return *fault
	}
	return ""
}

// failedWrite returns the file system's error if the local copy could not be written. A disk that is failing, or a
// user's quota that is used up, shows in no other way.
func (s *Storage) failedWrite() error {
	if s.localCopy == nil {
		return nil
	}
	if err, ok := errors.AsType[*fs.PathError](s.localCopy.Failure()); ok {
		return err
	}
	return nil
}

// checkDir checks the data directory until ctx ends, and logs when it becomes unusable or usable again.
func (s *Storage) checkDir(ctx context.Context) {
	subsystem.Every(ctx, checkDirEvery, func() {
		var fault *string
		if err := cmp.Or(s.health.watch.Check(), s.failedWrite()); err != nil {
			fault = new(err.Error())
		}
		switch before := s.health.fault.Swap(fault); {
		case fault != nil && before == nil:
			s.cfg.Log.Error("the data directory is unusable", "err", *fault,
				condition.While(func() bool { return s.DirFault() != "" }), condition.Alert("DataDirUnusable"))
		case fault == nil && before != nil:
			s.cfg.Log.Info("the data directory is usable again")
		}
	})
}
