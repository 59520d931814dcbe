package loop_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/internal/adapt/loop"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func settings(c loop.Control) *loop.Settings {
	return &loop.Settings{Control: c, Latency: 250 * time.Millisecond, Errors: 0.02, CPU: 0.8, Min: 0.2, Max: 1}
}

func TestSteps(t *testing.T) {
	reports := map[rune]loop.Figures{
		'g': {Count: 100, LatencySum: 10},  // good
		's': {Count: 100, LatencySum: 100}, // slow
		'e': {Count: 100, Errors: 3},
		'h': {InFlight: 40}, // hanging
		'c': {CPU: 0.9},
		'-': {},
	}
	for _, tt := range []struct {
		control   loop.Control
		from      float64
		seconds   string
		want      []float64
		condition loop.Condition
	}{
		{loop.AIMD, 1, "ssss", []float64{0.7, 0.7, 0.7, 0.49}, loop.Overloaded},
		{loop.AIMD, 1, "egggg", []float64{0.7, 0.7, 0.7, 0.72, 0.74}, loop.Healthy},
		{loop.AIMD, 1, "c", []float64{0.7}, loop.Overloaded},
		{loop.AIMD, 0.5, "hh", []float64{0.5, 0.35}, loop.Overloaded},
		{loop.AIMD, 0.99, "gg", []float64{1, 1}, loop.Healthy},
		{loop.AIMD, 0.25, "s", []float64{0.2}, loop.AtMin},
		{loop.AIMD, 0.9, "g-----------", append(slices.Repeat([]float64{0.92}, 10), 0.97, 1), loop.Silent},
		{loop.AIMD, 1.08, "--", []float64{1.03, 1}, loop.Silent},
		{loop.Gradient, 1, "ssg", []float64{0.906, 0.8214, 0.8274}, loop.Healthy},
	} {
		s, set := loop.State{Factor: tt.from}, settings(tt.control)
		var got []float64
		for _, second := range tt.seconds {
			s = s.Step(set, reports[second])
			got = append(got, s.Factor)
		}
		if !slices.Equal(got, tt.want) || s.Condition(set) != tt.condition {
			t.Errorf("%v from %v over %q: %v, %s; want %v, %s", tt.control, tt.from, tt.seconds, got, s.Condition(set), tt.want, tt.condition)
		}
	}
}

func TestPaceIsBounded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := loop.State{Factor: rapid.Float64Range(0.01, 10).Draw(t, "factor")}
		for range 30 {
			set := settings(loop.Control(rapid.IntRange(1, 2).Draw(t, "control")))
			set.Min, set.Max = rapid.Float64Range(0.01, 1).Draw(t, "min"), rapid.Float64Range(1, 10).Draw(t, "max")
			next := s.Step(set, loop.Figures{Count: rapid.Uint64Max(9).Draw(t, "count"), LatencySum: rapid.Float64Range(0, 9).Draw(t, "sum")})
			if next.Factor < s.Factor/2-1e-6 || next.Factor > s.Factor+0.05+1e-6 || next.Factor < 0.01 {
				t.Fatalf("the factor went from %v to %v", s.Factor, next.Factor)
			}
			s = next
		}
	})
}

// A service that ends 100 requests a second, in 50 ms and its time in a queue, stands behind a
// limit of 300 a second that is always used up.
func TestLoopFindsTheCapacity(t *testing.T) {
	const capacity, limit, warmUp, seconds = 100.0, 300.0, 100, 500
	for _, control := range []loop.Control{loop.AIMD, loop.Gradient} {
		s, queue, admitted := loop.Rest(), 0.0, 0.0
		var latencies []float64
		for second := range warmUp + seconds {
			queue += limit * s.Factor
			ended := min(queue, capacity)
			queue -= ended
			latency := 0.05 + queue/capacity
			if second >= warmUp {
				admitted, latencies = admitted+limit*s.Factor/seconds, append(latencies, latency)
			}
			s = s.Step(settings(control), loop.Figures{Count: uint64(ended), LatencySum: ended * latency})
		}
		slices.Sort(latencies)
		p50, p95 := latencies[seconds/2], latencies[seconds*95/100]
		t.Logf("%v admits %.0f/s; latency p50 %.0f ms, p95 %.0f ms", control, admitted, p50*1000, p95*1000)
		if admitted < 0.9*capacity || admitted > 1.01*capacity || p95 > 0.5 {
			t.Errorf("%v: want 90/s to 101/s and a p95 of at most 500 ms", control)
		}
	}
}
