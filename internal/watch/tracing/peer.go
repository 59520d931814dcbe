package tracing

import (
	"context"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
)

// Ask begins the span of a call's checks at another node. parent is the id of the trace and then that of the span.
// end is nil if the call is not traced.
func (t *Tracer) Ask(ctx context.Context, peer string, checks int) (parent [24]byte, end func(outcome string, failed bool)) {
	if ctx.Value(callKey{}) == nil {
		return parent, nil
	}
	span := t.hop(ctx, "ask owner", trace.SpanKindClient, peer, checks)
	traceID, spanID := span.SpanContext().TraceID(), span.SpanContext().SpanID()
	copy(parent[:16], traceID[:])
	copy(parent[16:], spanID[:])
	return parent, ender(span)
}

// Answer begins the span of checks that another node has sent with the parent that its Ask returned.
func (t *Tracer) Answer(parent [24]byte, peer string, checks int) (end func(outcome string, failed bool)) {
	ctx := trace.ContextWithRemoteSpanContext(context.Background(), trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: trace.TraceID(parent[:16]), SpanID: trace.SpanID(parent[16:]), TraceFlags: trace.FlagsSampled,
	}))
	return ender(t.hop(ctx, "decide", trace.SpanKindServer, peer, checks))
}

func (t *Tracer) hop(ctx context.Context, name string, kind trace.SpanKind, peer string, checks int) trace.Span {
	_, span := t.tracer.Start(ctx, name, trace.WithSpanKind(kind),
		trace.WithAttributes(t.node, keyPeer.String(peer), keyChecks.Int(checks)))
	return span
}

func ender(span trace.Span) func(outcome string, failed bool) {
	return func(outcome string, failed bool) {
		span.SetAttributes(keyOutcome.String(outcome))
		if failed {
			span.SetStatus(codes.Error, outcome)
		}
		span.End()
	}
}
