package alert

import (
	"testing"
	"time"

	"github.com/weir-io/weir/clock"
)

// Hurry shortens the time between rounds, and has alerts take their date from a function, until the test ends.
func Hurry(t *testing.T, date func(clock.Clock) int64) {
	every, usual := roundEvery, dateOf
	roundEvery, dateOf = 20*time.Millisecond, date
	t.Cleanup(func() { roundEvery, dateOf = every, usual })
}
