package limiter

import (
	"encoding/binary"
	"fmt"

	"github.com/weir-io/weir/bucket"
)

// MaxIdempotencyKey is the most bytes of a [Request.IdempotencyKey].
const MaxIdempotencyKey = 255

// once returns what makes the charges of a request with an idempotency key apply only once.
func (i *issuer) once() *bucket.Extra {
	r := i.request
	mac := i.snapshot.MAC(fmt.Appendf(nil, "\x00%s %d %s", r.Domain, r.Intent, r.IdempotencyKey))
	return onceBy(mac[:])
}

func onceBy(mac []byte) *bucket.Extra {
	return &bucket.Extra{Once: max(binary.BigEndian.Uint64(mac), 1)}
}
