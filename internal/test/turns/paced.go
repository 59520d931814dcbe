package turns

import (
	"slices"
	"sync"
	"time"
)

// Pace makes calls at a steady rate per second, and returns how long each took, sorted. No call waits for an earlier one, so a
// stall delays all calls that meet it.
func Pace(rate int, length time.Duration, call func(n int)) []time.Duration {
	took := make([]time.Duration, int(length.Seconds()*float64(rate)))
	var wg sync.WaitGroup
	began := time.Now()
	for n := range took {
		time.Sleep(time.Until(began.Add(time.Duration(n) * time.Second / time.Duration(rate))))
		wg.Go(func() {
			sent := time.Now()
			call(n)
			took[n] = time.Since(sent)
		})
	}
	wg.Wait()
	slices.Sort(took)
	return took
}

// Tail returns the 99th percentile of sorted latencies, and the share of them that is above 20 ms.
func Tail(took []time.Duration) (p99 time.Duration, slow float64) {
	quick, _ := slices.BinarySearch(took, 20*time.Millisecond)
	return took[len(took)*99/100], float64(len(took)-quick) / float64(len(took))
}
