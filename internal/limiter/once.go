package limiter

import (
	"encoding/binary"
	"fmt"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
)

// MaxIdempotencyKey is the most bytes of a [Request.IdempotencyKey].
const MaxIdempotencyKey = 255

// ErrMayApplyTwice refuses a repeatable call while a member would apply it again.
var ErrMayApplyTwice = upgradePending("", "v0.3.0", "would apply a repeated call twice")

// Repeatable reports whether all members apply a settlement or an idempotency key only once.
func (l *Limiter) Repeatable() bool { return l.greeted == nil || l.greeted() >= format.Quotas }

// once returns what makes the charges of a request with an idempotency key apply only once.
func (i *issuer) once() *bucket.Extra {
	r := i.request
	mac := i.snapshot.MAC(fmt.Appendf(nil, "\x00%s %d %s", r.Domain, r.Intent, r.IdempotencyKey))
	return onceBy(mac[:])
}

func onceBy(mac []byte) *bucket.Extra {
	return &bucket.Extra{Once: max(binary.BigEndian.Uint64(mac), 1)}
}
