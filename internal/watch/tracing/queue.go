package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/condition"
)

// Bounds of the export.
const (
	maxWaiting = 4096 // spans, with those that are being exported
	batchTime  = time.Second
	exportTime = 10 * time.Second // of one batch, with its retries
	retryPause = time.Second
	retryTime  = 5 * time.Second
)

// A queue is the SDK's batch processor with a count of what becomes of spans, which the SDK does not tell.
type queue struct {
	sdk.SpanProcessor
	waiting atomic.Int64
	failing atomic.Bool // the last export failed
	log     *slog.Logger

	aborted context.Context // ends when exports are given up
	abort   context.CancelFunc

	sent, failed, dropped prometheus.Counter
}

func newQueue(ctx context.Context, to Endpoint, metrics prometheus.Registerer, log *slog.Logger) (*queue, error) {
	spans := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_spans_total", Help: "Spans that the collector took, that it did not take, and that found the queue full.",
	}, []string{"outcome"})
	if err := metrics.Register(spans); err != nil {
		return nil, fmt.Errorf("register the count of spans: %w", err)
	}
	otlp, err := otlptrace.New(ctx, to.client())
	if err != nil {
		return nil, fmt.Errorf("export to %s: %w", to.URL, err)
	}
	q := &queue{
		log:  slog.New(collapse.New(log.Handler())).With("collector", to.URL, "protocol", to.Protocol),
		sent: spans.WithLabelValues("sent"), failed: spans.WithLabelValues("failed"), dropped: spans.WithLabelValues("dropped"),
	}
	q.aborted, q.abort = context.WithCancel(context.Background())
	q.SpanProcessor = sdk.NewBatchSpanProcessor(exporter{otlp, q},
		sdk.WithMaxQueueSize(maxWaiting), sdk.WithBatchTimeout(batchTime), sdk.WithExportTimeout(exportTime))
	return q, nil
}

// OnEnd queues a span, or drops it if too many wait. It never blocks.
func (q *queue) OnEnd(span sdk.ReadOnlySpan) {
	if q.waiting.Add(1) > maxWaiting {
		q.waiting.Add(-1)
		q.dropped.Inc()
		return
	}
	q.SpanProcessor.OnEnd(span)
}

// An exporter takes spans out of a queue.
type exporter struct {
	sdk.SpanExporter
	queue *queue
}

// ExportSpans logs a failure and returns nil: the SDK would print every error to standard error.
func (e exporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	q := e.queue
	defer q.waiting.Add(-int64(len(spans)))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(q.aborted, cancel)()
	err := q.aborted.Err()
	if err == nil {
		err = e.SpanExporter.ExportSpans(ctx, spans)
	}
	if q.failing.Store(err != nil); err != nil {
		q.log.Warn("spans were not exported", "spans", len(spans), "err", fmt.Sprintf("%.400v", err),
			condition.While(q.failing.Load))
		q.failed.Add(float64(len(spans)))
	} else {
		q.sent.Add(float64(len(spans)))
	}
	return nil
}
