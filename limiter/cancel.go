package limiter

import (
	"encoding/binary"
	"math/rand/v2"
)

// reservationID returns the id by which the owners know the reservation of the request.
func (i *issuer) reservationID() uint64 {
	r := i.request
	if r.ReservationID == "" {
		return max(rand.Uint64(), 1)
	}
	var buf [128]byte
	text := append(append(buf[:1], r.Domain...), " reservation "...) // it begins with 0, as no token does
	mac := i.snapshot.MAC(append(text, r.ReservationID...))
	return max(binary.BigEndian.Uint64(mac[:]), 1)
}

var errNoCancel = upgradePending("reservation_id", "v0.4.0", "cannot cancel by it")
