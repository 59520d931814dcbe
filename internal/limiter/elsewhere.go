package limiter

import (
	"slices"
	"sync"
)

// An Elsewhere counts the requests that a client has decided by itself, such as a client.Async, since it last told of
// them. A peek with the same attributes carries it, and the [Observer] is shown them as checks.
type Elsewhere struct{ Allowed, Denied uint32 }

const (
	// maxElsewhere bounds the requests that one batch can tell of. Showing them takes about 50 ms.
	maxElsewhere = 1 << 20
	// shownAtOnce is the size of the batches in which they are shown.
	shownAtOnce = 1024
)

var shownBatches = sync.Pool{New: func() any { return new(Batch) }}

// showElsewhere shows the observer the requests that the peeks of b tell of.
func (l *Limiter) showElsewhere(b *Batch, call Call) {
	shown := shownBatches.Get().(*Batch)
	defer shownBatches.Put(shown)
	call.Elsewhere = true
	flush := func() {
		shown.Version, shown.At = b.Version, b.At
		l.observer.Observe(shown, call)
		shown.Reset()
	}
	left := uint32(maxElsewhere)
	for i := range b.Verdicts {
		r, v := b.Requests[i], &b.Verdicts[i]
		if !r.Peek || v.Err != nil {
			continue
		}
		r.Peek = false
		for outcome, n := range [...]uint32{r.Elsewhere.Allowed, r.Elsewhere.Denied} {
			if n = min(n, left); n == 0 {
				continue
			}
			left -= n
			for verdict := v.as(outcome == 0); n > 0; n-- {
				shown.Requests, shown.Verdicts = append(shown.Requests, r), append(shown.Verdicts, verdict)
				if len(shown.Requests) == shownAtOnce {
					flush()
				}
			}
		}
	}
	if len(shown.Requests) > 0 {
		flush()
	}
}

// as returns a copy of the verdict that has an outcome. A denial is put down to the limit with the least room.
func (v *Verdict) as(allowed bool) Verdict {
	out := *v
	out.first, out.end = 0, 0
	if v.Allowed == allowed {
		return out
	}
	out.Allowed, out.Reason, out.By, out.Limits = allowed, Limited, "", slices.Clone(v.Limits)
	if allowed {
		out.Reason = OK
	}
	for i := range out.Limits {
		out.Limits[i].Allowed = allowed || i != v.Deciding
	}
	return out
}
