package load

import (
	"fmt"
	"math"
	"math/rand/v2"
	"sort"

	"github.com/weir-io/weir/internal/watch/oracle"
)

// A Stream is requests under one limit.
type Stream struct {
	Name   string // of the policy; its requests carry it as the attribute "path", with a slash before
	Limit  oracle.Limit
	Weight int     // share of all requests
	Keys   int     // different ones
	Skew   float64 // the key of rank r is asked for in proportion to 1/r^Skew; 0 = all alike
	// Callers ask by their own schedules, beside the random requests.
	Callers []oracle.Caller

	sums []float64 // of the keys' shares
}

// prepare sums the shares of the keys up.
func (s *Stream) prepare() {
	s.sums = make([]float64, s.Keys)
	sum := 0.0
	for i := range s.sums {
		sum += math.Pow(float64(i+1), -s.Skew)
		s.sums[i] = sum
	}
}

// pick returns a random key.
func (s *Stream) pick(r *rand.Rand) string {
	return Key(sort.SearchFloat64s(s.sums, r.Float64()*s.sums[len(s.sums)-1]))
}

// Key returns the name of a stream's key by its rank, which begins with 0.
func Key(rank int) string { return fmt.Sprintf("k%d", rank) }
