package limiter

import (
	"context"
	"fmt"
	"time"
)

// maxRenewed is how many permits one renewal may have. It is meant for those of one holder.
const maxRenewed = 64

// Renew lets permits last for another ttl, and returns the time until the first of them expires. It returns 0 if one
// has expired or was released. The error is an *Error.
func (l *Limiter) Renew(ctx context.Context, permits [][]byte) (shortest time.Duration, _ error) {
	if len(permits) == 0 || len(permits) > maxRenewed {
		return 0, &Error{Code: InvalidArgument, Field: "permits", Message: fmt.Sprintf("there are %d: send 1 to %d at once", len(permits), maxRenewed)}
	}
	held, bad := l.readPermits(ctx, permits)
	if bad != nil {
		return 0, bad
	}
	ctx, cancel := l.withTimeout(ctx)
	defer cancel()
	for i, p := range held {
		left, err := l.keys.Renew(ctx, p)
		if err != nil {
			return 0, unreached("renew permits", err)
		}
		if i == 0 || left < shortest {
			shortest = left
		}
	}
	return shortest, nil
}
