// Package tracing sends spans of calls, and of the owners that they ask, to an OpenTelemetry collector.
//
// A call is traced if its caller sends a sampled W3C trace context, or if it has none and falls into the share of
// new traces. Other calls never reach the SDK. Spans name routes, domains, policies and nodes. They hold no key,
// no value of an attribute and no text of an error, which could quote one.
//
// A [Tracer] is safe for concurrent use. It has one goroutine that exports, which [Tracer.Close] ends. It sets
// none of OpenTelemetry's global variables, so a program that embeds a node keeps its own.
package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// The attributes of spans that are weir's own.
const (
	keyNode     attribute.Key = "weir.node"
	keyPeer     attribute.Key = "weir.peer"
	keyDomain   attribute.Key = "weir.domain"
	keyPolicy   attribute.Key = "weir.policy"
	keyOutcome  attribute.Key = "weir.outcome"
	keyReason   attribute.Key = "weir.reason"
	keyDegraded attribute.Key = "weir.degraded"
	keyChecks   attribute.Key = "weir.checks"
	keyDenied   attribute.Key = "weir.denied"
)

// flushTime is how long Close lets the collector take the last spans.
const flushTime = 500 * time.Millisecond

// Config is what a Tracer is made of.
type Config struct {
	Endpoint string  // of the collector, as [ParseEndpoint] takes it
	Share    float64 // of the calls without a trace context that begin a trace, 0 to 1
	NodeID   string
	Version  string
	Metrics  prometheus.Registerer
	Logger   *slog.Logger
}

// A Tracer makes the spans of one node.
type Tracer struct {
	provider *sdk.TracerProvider
	tracer   trace.Tracer
	queue    *queue
	share    float64
	node     attribute.KeyValue

	flushTime time.Duration
}

// New returns a Tracer. It does not wait for the collector.
func New(ctx context.Context, cfg Config) (*Tracer, error) {
	endpoint, err := ParseEndpoint(cfg.Endpoint)
	if err != nil {
		return nil, err
	}
	service, err := resource.New(ctx, resource.WithTelemetrySDK(), resource.WithAttributes(
		attribute.String("service.name", "weir"),
		attribute.String("service.version", cfg.Version),
		attribute.String("service.instance.id", cfg.NodeID),
	), resource.WithFromEnv())
	if err != nil {
		return nil, fmt.Errorf("OTEL_RESOURCE_ATTRIBUTES: %w: give NAME=VALUE,NAME=VALUE", err)
	}
	q, err := newQueue(ctx, endpoint, cfg.Metrics, cfg.Logger)
	if err != nil {
		return nil, err
	}
	// Tracer.begin has chosen the calls before the SDK sees them.
	provider := sdk.NewTracerProvider(sdk.WithResource(service), sdk.WithSampler(sdk.AlwaysSample()), sdk.WithSpanProcessor(q))
	cfg.Logger.Info("tracing is on", "collector", endpoint.URL, "protocol", endpoint.Protocol)
	return &Tracer{
		provider: provider, tracer: provider.Tracer("github.com/weir-io/weir"), queue: q,
		share: cfg.Share, node: keyNode.String(cfg.NodeID), flushTime: flushTime,
	}, nil
}

// Close exports the spans that wait, until ctx ends and for flushTime at most, and drops the rest. It does not
// wait for a collector that has failed the last export.
func (t *Tracer) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, t.flushTime)
	defer cancel()
	context.AfterFunc(ctx, t.queue.abort)
	if t.queue.failing.Load() {
		t.queue.abort()
	}
	// With a context that ends, the SDK would return and leave its goroutine running.
	return t.provider.Shutdown(context.WithoutCancel(ctx))
}
