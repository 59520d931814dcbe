package limiter

import (
	"cmp"
	"fmt"

	"github.com/weir-io/weir/internal/policy"
)

// joins reports whether the request is decided with the others of a set.
func (r *Request) joins() bool {
	op := r.operation()
	return op == opTake || op == opBook || op == opReserve
}

// chooseTogether is choose for all requests: those that ask for hits share the first item.
// If one of them is invalid, none is decided, unless the batch is lenient.
func (b *Batch) chooseTogether(l *Limiter, snapshot *policy.Snapshot) {
	clear(b.Verdicts)
	if n := len(b.Requests); n > MaxTogether && !b.Lenient {
		b.refuse(&Error{Code: InvalidArgument, Field: "together", Message: fmt.Sprintf("%d requests are too many to decide together: send at most %d", n, MaxTogether)})
		return
	}
	for i := range b.Requests {
		if b.Requests[i].joins() {
			b.choose(l, snapshot, i, true)
		}
	}
	for i := range b.Requests {
		if v := &b.Verdicts[i]; b.Requests[i].joins() && v.Err != nil && (!b.Lenient || v.Err.BadCost) {
			b.refuse(&Error{Code: InvalidArgument, Message: fmt.Sprintf("requests[%d], to be decided together with this one, is invalid", i)})
			return
		}
	}
	if len(b.decision.Items) > 0 && b.anyBlocked() {
		b.decision.Items[0].Peek = true // the others have their answers, and nothing is taken
	}
	for i := range b.Requests {
		if !b.Requests[i].joins() {
			b.choose(l, snapshot, i, false)
		}
	}
}

// anyBlocked reports whether one of the requests decided together must not pass.
func (b *Batch) anyBlocked() bool {
	for i := range b.Requests {
		if b.Requests[i].joins() && b.Verdicts[i].Reason == Blocked {
			return true
		}
	}
	return false
}

// refuse makes err the verdict of all requests that have no error of their own.
func (b *Batch) refuse(err *Error) {
	for i := range b.Verdicts {
		own := cmp.Or(b.Verdicts[i].Err, b.checked.validate(&b.Requests[i]), err)
		b.Verdicts[i] = Verdict{Err: own, Deciding: -1}
	}
	b.limits, b.decision.Items, b.decision.Charges = b.limits[:0], b.decision.Items[:0], b.decision.Charges[:0]
}
