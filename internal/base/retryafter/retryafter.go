// Package retryafter reads the Retry-After field of HTTP responses. It does no I/O and reads no clock.
package retryafter

import (
	"errors"
	"net/http"
	"strconv"
	"time"
)

// Of returns how long a response asks its client to wait, from 0 to longest. A date is compared with the response's
// own Date if there is one, so that the server's clock may differ from now.
func Of(h http.Header, now time.Time, longest time.Duration) time.Duration {
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(seconds)*time.Second, longest)
	}
	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	if date, err := http.ParseTime(h.Get("Date")); err == nil {
		now = date
	}
	return min(max(at.Sub(now), 0), longest)
}
