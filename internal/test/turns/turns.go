// Package turns compares the throughput of several systems in a benchmark.
//
// The systems take short turns, so that a change in the machine's speed affects all of them alike.
package turns

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// turn is how long one system runs in a round.
const turn = 200 * time.Millisecond

// A System is one of the things that are compared.
type System struct {
	Name string
	// Call makes one call. caller numbers the calling goroutine from 0, and n numbers the calls of the turn.
	Call func(caller, n int) error
	// Turn replaces Call if the callers are in another process. It runs a whole turn, and returns its calls a second.
	Turn func(callers int, length time.Duration) (float64, error)
}

// Rates holds the calls a second of each round, by the name of the system.
type Rates map[string][]float64

// Run runs one round to warm up, and one for each iteration of b. Each caller waits only for its own last call.
func Run(b *testing.B, callers int, systems ...System) Rates {
	for _, s := range systems {
		s.rate(b, callers)
	}
	rates := Rates{}
	for b.Loop() {
		for _, s := range systems {
			rates[s.Name] = append(rates[s.Name], s.rate(b, callers))
		}
	}
	return rates
}

// rate runs one turn, and returns its calls a second. An error ends the benchmark.
func (s System) rate(b *testing.B, callers int) float64 {
	if s.Turn != nil {
		rate, err := s.Turn(callers, turn)
		if err != nil {
			b.Fatalf("%s: %v", s.Name, err)
		}
		return rate
	}
	var calls atomic.Int64
	var over atomic.Bool
	var wg sync.WaitGroup
	began := time.Now()
	time.AfterFunc(turn, func() { over.Store(true) })
	for caller := range callers {
		wg.Go(func() {
			for !over.Load() {
				if err := s.Call(caller, int(calls.Add(1))); err != nil {
					b.Errorf("%s: %v", s.Name, err)
					return
				}
			}
		})
	}
	wg.Wait()
	if b.Failed() {
		b.FailNow()
	}
	return float64(calls.Load()) / time.Since(began).Seconds()
}

// Median returns the median rate of a system.
func (r Rates) Median(name string) float64 { return median(r[name]) }

// Ratio divides the rate of a system by that of base in each round, and returns the median.
func (r Rates) Ratio(name, base string) float64 {
	var ratios []float64
	for round, rate := range r[name] {
		ratios = append(ratios, rate/r[base][round])
	}
	return median(ratios)
}

func median(of []float64) float64 { return slices.Sorted(slices.Values(of))[len(of)/2] }
