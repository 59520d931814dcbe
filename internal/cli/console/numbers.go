package console

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
)

// Grouped writes a number with commas between its thousands.
func Grouped[N int | int64 | uint64](n N) string { return humanize.Comma(int64(n)) }

// Counted writes a number of things: 1 request, 2 requests.
func Counted[N int | int64 | uint64](n N, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return Grouped(n) + " " + thing
}

// Interval writes a number that is known to lie between two.
func Interval(low, high int64) string {
	if low == high {
		return Grouped(low)
	}
	return Grouped(low) + "–" + Grouped(high)
}

// Percent writes a share.
func Percent(part, whole int64) string {
	if whole == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f%%", 100*float64(part)/float64(whole))
}

// Seconds writes a number of seconds as a person says it.
func Seconds(s float64) string {
	d := time.Duration(s * float64(time.Second))
	switch {
	case d < time.Millisecond:
		return d.Round(time.Microsecond).String()
	case d < time.Second:
		return d.Round(10 * time.Microsecond).String()
	case d < time.Minute:
		return d.Round(10 * time.Millisecond).String()
	default:
		return d.Round(time.Second).String()
	}
}
