package event_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/test/errtest"
)

// A suspended machine stops the monotonic clock, a step back moves the wall clock: the
// other one still tells how long something took.
func TestSinceTakesTheClockThatSaysMore(t *testing.T) {
	sent := event.Time{Mono: int64(time.Second), Wall: int64(time.Hour)}
	for _, tt := range []struct {
		name       string
		mono, wall time.Duration // since then
		want       time.Duration
	}{
		{"both go on", 3 * time.Second, 3 * time.Second, 3 * time.Second},
		{"suspended", time.Second, 9 * time.Second, 9 * time.Second},
		{"wall stepped back", 3 * time.Second, -time.Hour, 3 * time.Second},
	} {
		now := event.Time{Mono: sent.Mono + int64(tt.mono), Wall: sent.Wall + int64(tt.wall)}
		if got := now.Since(sent); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestTimingsExcludeTwoOwners(t *testing.T) {
	timings := event.Defaults()
	if err := timings.Check(); err != nil {
		t.Errorf("the defaults: %v", err)
	}
	timings.Wait = timings.Lease * 6 / 5
	if err := timings.Check(); !errtest.Contains(err, "the wait must be longer") {
		t.Errorf("a lease of %v and a wait of %v are accepted: a clock a tenth slower outlives the wait, or the error is wrong: %v", timings.Lease, timings.Wait, err)
	}
}
