//go:build !linux

package clock

import "time"

// asleep returns 0: here the wall clock alone tells that the machine has slept.
func asleep() time.Duration { return 0 }
