package cli

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/systemd"
	"github.com/weir-io/weir/node"
)

// exitBadSettings is EX_CONFIG, which replaces the exit code of wrong usage under systemd. The unit restarts the node after
// any other code, and cannot exempt 2, with which Go also ends a process that panics.
const exitBadSettings = 78

// readyPatience is how long systemd is kept waiting for a node that listens and is not ready. Such a node may be waiting
// for others, which are started only after systemctl has returned.
const readyPatience = 10 * time.Second

// supervisedExit returns the exit code for systemd.
func supervisedExit(code int) int {
	if code == console.ExitUsage && systemd.Supervised() {
		return exitBadSettings
	}
	return code
}

// failedStart returns the error of a start as wrong usage, if systemd would repeat that start in vain. A file or an address
// that is missing may still come.
func failedStart(ctx context.Context, cfg node.Config, err error) error {
	if !systemd.Supervised() {
		return err
	}
	cfg.Logger = nil
	bad := node.Check(ctx, cfg)
	_, ofNetwork := errors.AsType[*net.OpError](bad)
	if bad == nil || ofNetwork || errors.Is(bad, fs.ErrNotExist) {
		return err
	}
	return &console.Exit{Code: console.ExitUsage, Err: err}
}

// tellSystemd says when the node is ready, and keeps its status current until the node is to stop.
func tellSystemd(ctx context.Context, n *node.Node, log *slog.Logger) {
	if !systemd.Supervised() {
		return
	}
	began, started, shown := time.Now(), false, ""
	for pause := 50 * time.Millisecond; ; {
		status := "ready"
		missing := n.Ready()
		if missing != nil {
			status = "not ready: " + missing.Error()
		}
		var err error
		switch {
		case !started && (missing == nil || time.Since(began) >= readyPatience):
			started, pause, err = true, time.Second, systemd.Ready(status)
		case status != shown:
			err = systemd.Status(status)
		}
		if shown = status; err != nil {
			log.Warn("systemd was not told of the node's state", "err", err, condition.Event)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			_ = systemd.Stopping("draining") // the process ends anyway
			return
		case <-n.Done():
			return
		}
	}
}

// tellSystemdOfProxy says that the proxy listens, and that it stops once ctx ends. The caller must call done.
func tellSystemdOfProxy(ctx context.Context, log *slog.Logger) (done func()) {
	if err := systemd.Ready("ready"); err != nil {
		log.Warn("systemd was not told of the proxy's state", "err", err, condition.Event)
	}
	stop := context.AfterFunc(ctx, func() { _ = systemd.Stopping("finishing requests") }) // the process ends anyway
	return func() { stop() }
}
