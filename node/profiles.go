package node

import (
	"context"
	"net"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/loopback"
	"github.com/weir-io/weir/internal/watch/profiling"
)

// maxDebugConnections bounds the connections of the listener of profiles.
const maxDebugConnections = 16

// serveProfiles binds DebugAddr, if it is set, and serves profiles there until ctx ends.
func (n *instance) serveProfiles(ctx context.Context) error {
	if n.cfg.DebugAddr == "" {
		return nil
	}
	l, err := listen.Listen(n.cfg.DebugAddr)
	if err != nil {
		return taken("debug-addr", n.cfg.DebugAddr, err)
	}
	n.addr.Debug = listen.Addr(l)
	if host, _, _ := net.SplitHostPort(n.cfg.DebugAddr); loopback.Host(host) {
		n.log.Info("serving profiles", "addr", n.addr.Debug)
	} else {
		n.log.Warn("serving profiles beyond loopback, without TLS or credentials", "addr", n.addr.Debug, condition.UntilRestart)
	}
	n.wg.Go(func() {
		if err := profiling.Serve(ctx, listen.Limit(l, maxDebugConnections)); err != nil {
			n.log.Warn("profiles are served no longer", "err", err, condition.UntilRestart)
		}
	})
	return nil
}
