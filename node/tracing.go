package node

import (
	"context"
	"fmt"
	"math"
	"net"

	"github.com/weir-io/weir/cluster"
	"github.com/weir-io/weir/internal/watch/profiling"
	"github.com/weir-io/weir/internal/watch/tracing"
	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/listen"
)

// maxDebugConnections bounds the connections of the listener of profiles.
const maxDebugConnections = 16

// validateTracing reports the settings of traces and profiles that cannot work.
func (c *Config) validateTracing(bad func(flag, format string, args ...any)) {
	if c.OTLPEndpoint != "" {
		if _, err := tracing.ParseEndpoint(c.OTLPEndpoint); err != nil {
			bad("otlp-endpoint", "%v", err)
		}
	}
	if share := c.TraceShare; math.IsNaN(share) || share < 0 || share > 1 {
		bad("trace-share", "%v is not a share: give 0 to 1, like 0.001 for one call in a thousand", share)
	} else if share > 0 && c.OTLPEndpoint == "" {
		bad("trace-share", "traces need a collector: give --otlp-endpoint")
	}
	if c.DebugAddr == "" {
		return
	}
	_, socket := listen.Socket(c.DebugAddr)
	if host, _, err := net.SplitHostPort(c.DebugAddr); err != nil || socket {
		bad("debug-addr", "%.80q is not host:port: give an address like 127.0.0.1:6060", c.DebugAddr)
	} else if !loopback(host) && !c.Insecure {
		bad("debug-addr", "%q is beyond loopback, and profiles have neither TLS nor credentials: "+
			"bind a loopback address like 127.0.0.1:6060, or give --insecure on a network you trust", c.DebugAddr)
	}
}

// openTracer makes the tracer, if there is a collector.
func (n *Node) openTracer(ctx context.Context) (err error) {
	if n.cfg.OTLPEndpoint == "" {
		return nil
	}
	n.tracer, err = tracing.New(ctx, tracing.Config{
		Endpoint: n.cfg.OTLPEndpoint, Share: n.cfg.TraceShare, NodeID: n.self.ID, Version: n.cfg.Version,
		Metrics: n.cfg.Registry, Logger: n.log,
	})
	if err != nil {
		return fmt.Errorf("--otlp-endpoint: %w", err)
	}
	return nil
}

// closeTracer exports the last spans.
func (n *Node) closeTracer(ctx context.Context) {
	if n.tracer == nil {
		return
	}
	if err := n.tracer.Close(ctx); err != nil {
		n.log.Warn("the connection to the collector was not closed", "err", err)
	}
}

// clusterTracer returns the tracer, or a nil interface.
func (n *Node) clusterTracer() cluster.Tracer {
	if n.tracer == nil {
		return nil
	}
	return n.tracer
}

// limiterTracer returns the tracer, or a nil interface.
func (n *Node) limiterTracer() limiter.Tracer {
	if n.tracer == nil {
		return nil
	}
	return n.tracer
}

// serveProfiles binds DebugAddr, if it is set, and serves profiles there until ctx ends.
func (n *Node) serveProfiles(ctx context.Context) error {
	if n.cfg.DebugAddr == "" {
		return nil
	}
	l, err := listen.Listen(n.cfg.DebugAddr)
	if err != nil {
		return taken("debug-addr", n.cfg.DebugAddr, err)
	}
	n.addr.Debug = listen.Addr(l)
	if host, _, _ := net.SplitHostPort(n.cfg.DebugAddr); loopback(host) {
		n.log.Info("serving profiles", "addr", n.addr.Debug)
	} else {
		n.log.Warn("serving profiles beyond loopback, without TLS or credentials", "addr", n.addr.Debug)
	}
	n.wg.Go(func() {
		if err := profiling.Serve(ctx, listen.Limit(l, maxDebugConnections)); err != nil {
			n.log.Warn("profiles are served no longer", "err", err)
		}
	})
	return nil
}
