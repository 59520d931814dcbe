package rig

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Clock returns CLOCK_MONOTONIC in nanoseconds, by which processes write their traces.
func Clock() (int64, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		return 0, fmt.Errorf("read the clock: %w", err)
	}
	return t.Nano(), nil
}
