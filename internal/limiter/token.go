package limiter

import (
	"crypto/subtle"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy"
)

// macSize is the length of the MAC that ends a signed reservation or permit.
const macSize = 16

// An issuer signs the reservation and the permits of one request.
type issuer struct {
	snapshot *policy.Snapshot // has the cluster's secret
	request  *Request
	// opens is what the charges carry to their owners. Its Reservation also makes the token unique, unless it is 0.
	opens bucket.Extra
	// issued is when the reservation was made. It is 0 if the reservation has no room for that and for the series of its rules.
	issued int64
	// settlesAsReserved is set if the reservation meets a metered limit, and so can be settled with the cost [asReserved].
	settlesAsReserved bool
}

// sign appends the MAC of the token that begins at b[first].
func (i *issuer) sign(b []byte, first int) []byte {
	mac := i.snapshot.MAC(b[first:])
	return append(b, mac[:]...)
}

// domainHash stands for the request's domain. Its input begins with 0, as no token does.
func (i *issuer) domainHash() [macSize]byte {
	var buf [1 + bounds.MaxName]byte
	return i.snapshot.MAC(append(buf[:1], i.request.Domain...))
}

// authentic reports whether a token ends with the MAC of its other bytes.
func authentic(token []byte, snapshot *policy.Snapshot) bool {
	end := len(token) - macSize
	if end <= 0 {
		return false
	}
	mac := snapshot.MAC(token[:end])
	return subtle.ConstantTimeCompare(mac[:], token[end:]) == 1
}
