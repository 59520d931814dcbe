package watching

import (
	"context"
	"fmt"

	"github.com/weir-io/weir/cluster/forward"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/watch/tracing"
)

// openTracer makes the tracer, if there is a collector.
func (w *Watching) openTracer(ctx context.Context) (err error) {
	if w.cfg.OTLPEndpoint == "" {
		return nil
	}
	w.Tracer, err = tracing.New(ctx, tracing.Config{
		Endpoint: w.cfg.OTLPEndpoint, Share: w.cfg.TraceShare, NodeID: w.cfg.NodeID, Version: w.cfg.Version,
		Metrics: w.cfg.Metrics, Logger: w.cfg.Log,
	})
	if err != nil {
		return fmt.Errorf("--otlp-endpoint: %w", err)
	}
	return nil
}

// ClusterTracer returns the tracer, or a nil interface.
func (w *Watching) ClusterTracer() forward.Tracer {
	if w.Tracer == nil {
		return nil
	}
	return w.Tracer
}

// Finish exports the last spans, until ctx ends, and stops tracing.
func (w *Watching) Finish(ctx context.Context) {
	if w.Tracer == nil {
		return
	}
	if err := w.Tracer.Close(ctx); err != nil {
		w.cfg.Log.Warn("the connection to the collector was not closed", "err", err, condition.Event)
	}
}
