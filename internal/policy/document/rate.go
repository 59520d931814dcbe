package document

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/ratetext"
)

// ParseDuration reads a number and a unit, repeated: "250ms", "1h30m", "7d". Units are
// us, ms, s, m (a minute), h, d and w; a unit alone is one of it.
func ParseDuration(s string) (time.Duration, error) { return ratetext.ParseDuration(s) }

// A Rate is COUNT per PERIOD.
type Rate struct {
	Count    int64
	Period   time.Duration   // 0 where only a calendar knows the length
	Calendar bucket.Calendar // set where the period was a word of the calendar
}

// parseRate reads COUNT/PERIOD: "100/s", "1/10s", "10_000/day".
func parseRate(s string) (Rate, error) {
	rate, err := ratetext.Parse(s)
	return Rate(rate), err
}
