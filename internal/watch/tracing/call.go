package tracing

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/weir-io/weir/internal/limiter"
)

// maxState is the most bytes of tracestate that a span keeps, which is what W3C asks for at least.
const maxState = 512

// A call is a traced call of a client. Its context has it under callKey.
type call struct {
	span  trace.Span
	noted atomic.Bool // the span has the verdicts
}

type callKey struct{}

// wanted reports whether a call with this traceparent may be traced. It only looks at the flag "sampled": the
// lowest bit of the 55th character, in every version of the field.
func (t *Tracer) wanted(parent string) bool {
	if parent == "" {
		return t.share > 0 && rand.Float64() < t.share
	}
	return len(parent) >= 55 && strings.IndexByte("13579bdf", parent[54]) >= 0
}

// begin begins the span of a call that is wanted. The span is nil if parent is malformed.
func (t *Tracer) begin(ctx context.Context, name, parent string, state []string) (context.Context, trace.Span) {
	if parent != "" {
		fields := propagation.MapCarrier{"traceparent": parent}
		if state := strings.Join(state, ","); len(state) <= maxState {
			fields["tracestate"] = state
		}
		if ctx = (propagation.TraceContext{}).Extract(ctx, fields); !trace.SpanContextFromContext(ctx).IsSampled() {
			return ctx, nil
		}
	}
	ctx, span := t.tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(t.node))
	return context.WithValue(ctx, callKey{}, &call{span: span}), span
}

// only returns the value of a header field that stands once, else "". Two of traceparent count as none.
func only(values []string) string {
	if len(values) != 1 {
		return ""
	}
	return values[0]
}

// Decided writes the verdicts of a batch into the span of its call, if that is traced. Later batches of the same
// call are left out: they report hits of the first.
func (*Tracer) Decided(ctx context.Context, b *limiter.Batch) {
	c, traced := ctx.Value(callKey{}).(*call)
	if !traced || len(b.Verdicts) == 0 || c.noted.Swap(true) {
		return
	}
	worst, denied := 0, 0
	for i := range b.Verdicts {
		v := &b.Verdicts[i]
		if v.Err == nil && !v.Allowed {
			denied++
		}
		if rank(v) > rank(&b.Verdicts[worst]) {
			worst = i
		}
	}
	c.span.SetAttributes(keyChecks.Int(len(b.Verdicts)), keyDenied.Int(denied))
	c.span.SetAttributes(describe(&b.Requests[worst], &b.Verdicts[worst])...)
}

// rank orders verdicts. The first of the highest rank stands for its batch.
func rank(v *limiter.Verdict) int {
	switch {
	case v.Err != nil:
		return 3
	case !v.Allowed:
		return 2
	case v.Deciding >= 0:
		return 1
	}
	return 0
}

// describe returns the attributes of one verdict.
func describe(r *limiter.Request, v *limiter.Verdict) []attribute.KeyValue {
	if v.Err != nil { // its domain may be any text
		return []attribute.KeyValue{keyOutcome.String("error")}
	}
	outcome := "denied"
	if v.Allowed {
		outcome = "allowed"
	}
	domain := strings.Clone(r.Domain) // a view of the front end's buffer
	all := []attribute.KeyValue{keyOutcome.String(outcome), keyDomain.String(domain), keyReason.String(v.Reason.String())}
	if v.Deciding >= 0 {
		all = append(all, keyPolicy.String(v.Limits[v.Deciding].Policy.Name))
	}
	if v.Degraded != 0 {
		all = append(all, keyDegraded.String(limiter.DegradedName(v.Degraded)))
	}
	return all
}
