package limiter

import (
	"encoding/binary"
	"fmt"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/policy"
)

// MaxIdempotencyKey is the most bytes of a [Request.IdempotencyKey].
const MaxIdempotencyKey = 255

// ErrMayApplyTwice refuses a repeatable call while a member would apply it again.
var ErrMayApplyTwice = &Error{
	Code:    InvalidArgument,
	Message: "a member of the cluster runs release v0.3.0 or earlier, which would apply a repeated call twice: finish the upgrade first",
}

// Repeatable reports whether all members apply a settlement or an idempotency key only once.
func (l *Limiter) Repeatable() bool { return l.greeted == nil || l.greeted() >= format.Quotas }

// once returns what makes the charges of a request with an idempotency key apply only once.
func (l *Limiter) once(snapshot *policy.Snapshot, r *Request) (*bucket.Extra, *Error) {
	const field = "idempotency_key"
	switch {
	case r.Intent == bucket.Ask:
		return nil, &Error{Code: InvalidArgument, Field: field, Message: "only a report or a refund can have one: set report or refund, or leave it out"}
	case len(r.IdempotencyKey) > MaxIdempotencyKey:
		return nil, &Error{Code: InvalidArgument, Field: field,
			Message: fmt.Sprintf("has %d bytes: give at most %d", len(r.IdempotencyKey), MaxIdempotencyKey)}
	case !l.Repeatable():
		return nil, ErrMayApplyTwice
	}
	mac := snapshot.MAC(fmt.Appendf(nil, "\x00%s %d %s", r.Domain, r.Intent, r.IdempotencyKey))
	return onceBy(mac[:]), nil
}

func onceBy(mac []byte) *bucket.Extra {
	return &bucket.Extra{Once: max(binary.BigEndian.Uint64(mac), 1)}
}
