package cli

import (
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/weir-io/weir/internal/base/condition"
)

// hangups receives SIGHUP, which would otherwise end the process.
type hangups chan os.Signal

// catchHangups catches SIGHUP until the process exits, so that it interrupts neither the start nor the stop.
func catchHangups() hangups {
	h := make(hangups, 1)
	signal.Notify(h, syscall.SIGHUP)
	return h
}

// serve calls reload after each signal, until stop is called.
func (h hangups) serve(log *slog.Logger, reload func() error) (stop func()) {
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-h:
			}
			if err := reload(); err != nil {
				log.Error("SIGHUP: a file cannot be used, and its earlier content stays active", "err", err, condition.Until(h))
			} else {
				condition.End(log, h)
				log.Info("SIGHUP: files reloaded; changed settings need a restart")
			}
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}
