package limiter

import (
	"context"
	"time"

	"github.com/weir-io/weir/internal/policy"
)

// An Observer is shown each batch once it has its verdicts. It is called on the way of checks by many
// goroutines at a time. It must not block, change the batch, or keep anything of it: the texts of requests
// may be views of a front end's buffer.
type Observer interface {
	Observe(b *Batch, call Call)
}

// A Tracer is shown each batch with the context of its call, on the terms of an [Observer].
type Tracer interface {
	Decided(ctx context.Context, b *Batch)
}

// A Call is what an [Observer] is told of a batch besides its requests and verdicts.
type Call struct {
	Policies  *policy.Snapshot // that decided
	Facts     policy.Facts
	Took      time.Duration
	Forwarded bool // an owner elsewhere was asked
	Elsewhere bool // a client has decided the requests, and the statuses are those of a later peek
}

// Asked returns the limits that were charged for one of the verdicts, also if it is an error. Their statuses mean
// nothing then, and their hits may have been taken.
func (b *Batch) Asked(v *Verdict) []LimitStatus {
	if int(v.end) > len(b.limits) || v.end <= v.first {
		return nil
	}
	return b.limits[v.first:v.end]
}

// Repeated reports whether one of the verdicts repeats a recent denial, so that its remaining hits may be out of date.
func (b *Batch) Repeated(v *Verdict) bool {
	return v.end > v.first && b.decision.Items[v.item].Repeated
}
