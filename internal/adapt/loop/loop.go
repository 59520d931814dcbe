// Package loop is the control loop of an adaptive limit: it turns the measurements of one
// second into the factor of the next.
//
// The package is arithmetic. It reads no clock: its caller makes one [State.Step] a second.
//
// # Sources
//
// [AIMD] is additive increase and multiplicative decrease, as analysed by Chiu and Jain in
// "Analysis of the Increase and Decrease Algorithms for Congestion Avoidance in Computer
// Networks" (1989). [Gradient] takes the clamped and smoothed ratio of latencies from Netflix's
// concurrency-limits, but compares with a fixed target. The moving baseline of that library's
// Gradient2 would learn an overload as normal, because a rate, unlike a concurrency limit,
// keeps admitting requests when answers stop.
package loop

import (
	"math"
	"time"
)

// Interval is the time between two steps.
const Interval = time.Second

// CPUSignal names the signal that nodes measure themselves: their use of processors.
const CPUSignal = "weir.cpu"

// A Control is a rule by which a factor follows its signal.
type Control uint8

// The controls.
const (
	AIMD Control = iota + 1
	Gradient
)

// String returns the word that documents use.
func (c Control) String() string {
	if c == Gradient {
		return "gradient"
	}
	return "aimd"
}

// Constants of the controls. Amounts are parts of the limit as written, for each step.
const (
	aimdIncrease = 0.02
	aimdDecrease = 0.7 // multiplies
	aimdHold     = 2   // steps without a change after a decrease

	gradientFloor     = 0.5
	gradientHeadroom  = 0.03
	gradientSmoothing = 0.2

	patience = 10   // steps without a report after which the factor returns to 1
	recovery = 0.05 // the pace of that return
)

// Settings say how a policy adapts. A target of 0 is not watched; at least one is set.
type Settings struct {
	Signal  string
	Control Control

	Latency time.Duration // target for the mean latency
	Errors  float64       // target for the fraction of requests that fail
	CPU     float64       // target for the fraction of processors in use; of CPUSignal only

	Min, Max float64 // bounds of the factor: 0 < Min <= 1 <= Max
}

// Figures are the measurements of a signal over some time. The zero value is no report.
type Figures struct {
	Count      uint64  `json:"count,omitempty"`       // requests that ended
	Errors     uint64  `json:"errors,omitempty"`      // those of them that failed
	LatencySum float64 `json:"latency_sum,omitempty"` // their durations together, in seconds
	InFlight   uint64  `json:"in_flight,omitempty"`   // most unfinished requests at one reporter
	CPU        float64 `json:"cpu,omitempty"`         // fraction in use at the busiest node
}

// Join returns the figures of two reports together.
func (f Figures) Join(g Figures) Figures {
	return Figures{
		Count: f.Count + g.Count, Errors: f.Errors + g.Errors, LatencySum: f.LatencySum + g.LatencySum,
		InFlight: max(f.InFlight, g.InFlight), CPU: max(f.CPU, g.CPU),
	}
}

// A State is all that a loop remembers, so any node can make the next step from a copy.
type State struct {
	Factor float64 `json:"factor"`

	// The latest measurements; 0 once they are too old to count.
	Latency float64 `json:"latency,omitempty"` // in seconds
	Errors  float64 `json:"errors,omitempty"`  // a fraction
	CPU     float64 `json:"cpu,omitempty"`     // a fraction

	Fresh   int `json:"fresh,omitempty"`   // steps until the latest report is too old
	Hold    int `json:"hold,omitempty"`    // steps until AIMD may change the factor again
	Stalled int `json:"stalled,omitempty"` // reported steps in a row in which no request ended
}

// Rest returns the state of a loop without reports.
func Rest() State { return State{Factor: 1} }

// Step returns the state one Interval later, in which f was reported. The factor falls by at
// most half and rises by at most 0.05, also on its way into bounds that have changed.
func (s State) Step(set *Settings, f Figures) State {
	held := s.Hold > 0
	s.Hold = max(s.Hold-1, 0)
	if f == (Figures{}) {
		if s.Fresh--; s.Fresh <= 0 {
			return s.Relax()
		}
		return s
	}
	s.measure(f)
	next := s.Factor
	switch load := s.load(set); {
	case s.Stalled > 0 && load <= 1: // no request ended, so nothing shows that there is room
	case set.Control == Gradient:
		gradient := max(1/max(load, 1), gradientFloor)
		next += gradientSmoothing * (next*gradient + gradientHeadroom - next)
	case held:
	case load > 1:
		next, s.Hold = next*aimdDecrease, aimdHold
	default:
		next += aimdIncrease
	}
	next = min(max(next, set.Min), set.Max)
	s.Factor = round(min(max(next, s.Factor/2), s.Factor+recovery))
	return s
}

// Relax returns the state one Interval later if nothing steers it: the factor approaches 1.
func (s State) Relax() State {
	return State{Factor: round(min(max(1, s.Factor-recovery), s.Factor+recovery))}
}

// round keeps the errors of binary fractions from adding up over steps.
func round(factor float64) float64 { return math.Round(factor*1e6) / 1e6 }

// measure takes the figures of a step. A service that hangs ends no request and so reports no
// latency; its requests in flight have then waited at least since the first such report.
func (s *State) measure(f Figures) {
	s.Fresh, s.CPU = patience, f.CPU
	switch {
	case f.Count > 0:
		s.Latency, s.Errors, s.Stalled = f.LatencySum/float64(f.Count), float64(f.Errors)/float64(f.Count), 0
	case f.InFlight > 0:
		s.Latency, s.Errors = float64(s.Stalled)*Interval.Seconds(), 0
		s.Stalled++
	}
}

// load returns the largest ratio of a measurement to its target.
func (s State) load(set *Settings) float64 {
	ratio := func(measured, target float64) float64 {
		if target == 0 {
			return 0
		}
		return measured / target
	}
	return max(ratio(s.Latency, set.Latency.Seconds()), ratio(s.Errors, set.Errors), ratio(s.CPU, set.CPU))
}

// A Condition is a state in one word, as the API spells it.
type Condition string

// The conditions.
const (
	Silent     Condition = "silent"     // no report or no leader: the factor is 1 or returns to it
	Healthy    Condition = "healthy"    // all targets are met
	Overloaded Condition = "overloaded" // a target is missed and the factor falls
	AtMin      Condition = "at_min"     // a target is missed and the factor may fall no further
)

// Condition returns how the loop stands.
func (s State) Condition(set *Settings) Condition {
	switch {
	case s.Fresh == 0:
		return Silent
	case s.load(set) <= 1:
		return Healthy
	case s.Factor <= round(set.Min):
		return AtMin
	}
	return Overloaded
}
