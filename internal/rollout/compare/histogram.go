package compare

import (
	"math/bits"
	"slices"
	"time"
)

// A histogram has 1<<binBits bins for each power of two, so a bin is at most 6.25 % wide.
const (
	binBits     = 4
	longestBits = 30 // durations of more than about a second fall into the last bin
	bins        = (longestBits - binBits + 1) << binBits
)

// A Histogram counts durations in bins of logarithmic width.
type Histogram [bins]uint64

func binOf(d time.Duration) int {
	n := uint64(min(max(d, 0), 1<<longestBits-1))
	shift := max(bits.Len64(n)-binBits-1, 0)
	return shift<<binBits + int(n>>shift)
}

// longestOf returns the longest duration of a bin.
func longestOf(bin int) time.Duration {
	shift := max(bin>>binBits-1, 0)
	return time.Duration(bin-shift<<binBits+1)<<shift - 1
}

func (h *Histogram) merge(o *Histogram) {
	for i, n := range o {
		h[i] += n
	}
}

// Above returns how many durations lie in bins above that of d.
func (h *Histogram) Above(d time.Duration) (count uint64) {
	for _, n := range h[binOf(d)+1:] {
		count += n
	}
	return count
}

// P99 returns the 99th percentile, rounded up to the end of its bin; 0 if h is empty.
func (h *Histogram) P99() time.Duration {
	tail := (h[0] + h.Above(0)) / 100 // durations that may be longer
	for bin, n := range slices.Backward(h[:]) {
		if n > tail {
			return longestOf(bin)
		}
		tail -= n
	}
	return 0
}
