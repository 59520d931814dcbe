package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// asleep returns for how long the machine has slept since it was booted.
func asleep() time.Duration {
	var boot, mono unix.Timespec
	// In this order: what passes between the two readings makes the sleep shorter, never longer.
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot) != nil || unix.ClockGettime(unix.CLOCK_MONOTONIC, &mono) != nil {
		return 0 // then the wall clock tells after a while
	}
	return time.Duration(boot.Nano() - mono.Nano()).Truncate(time.Millisecond)
}
