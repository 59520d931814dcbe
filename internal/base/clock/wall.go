//go:build !faultinject

package clock

import "time"

// Wall returns the wall clock of a reading in nanoseconds since the Unix epoch. Builds with the tag
// faultinject can falsify it.
func Wall(t time.Time) int64 { return t.UnixNano() }

func readFault() {}
