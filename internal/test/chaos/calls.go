package main

import (
	"slices"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/load"
	"github.com/weir-io/weir/internal/test/chaos/report"
)

// lateAfter is how long after its turn a call counts as sent late.
const lateAfter = 100 * time.Millisecond

// movedAfter is how long after a fault a side with a quorum has owners again. Only the other sides decide on rights then.
const movedAfter = 10 * time.Second

func admitted(c *load.Call) bool   { return c.Allowed }
func degraded(c *load.Call) bool   { return c.Reason != "" }
func unanswered(c *load.Call) bool { return !within(load.Deadline)(c) }

func within(d time.Duration) func(*load.Call) bool {
	return func(c *load.Call) bool { return c.Answered && c.Done-c.Due <= int64(d) }
}

// latency returns the p99 of some calls in milliseconds, from their turn on.
func latency(calls []load.Call) float64 {
	took := []int64{0}
	for i := range calls {
		took = append(took, calls[i].Done-calls[i].Due)
	}
	slices.Sort(took)
	return float64(took[len(took)*99/100]) / 1e6
}

// answers makes the figures of what clients waited for.
func (r *run) answers(calls []load.Call) {
	v := r.values
	from, till := r.fault()
	share := func(is func(*load.Call) bool) float64 { return percent(len(where(calls, is)), len(calls)) }
	v[Availability], v[Within100], v[Within25] = share(within(load.Deadline)), share(within(100*time.Millisecond)), share(within(25*time.Millisecond))
	v[Late] = share(func(c *load.Call) bool { return c.Sent-c.Due > int64(lateAfter) })

	failed := where(calls, unanswered)
	v[BadSeconds], v[Unanswered] = float64(len(failed))/r.o.rate, 0
	for _, c := range failed {
		if earlier := where(r.marks, func(m *mark) bool { return m.at <= c.Due }); len(earlier) > 0 {
			v.raise(Unanswered, time.Duration(c.Due-earlier[len(earlier)-1].at).Seconds())
		}
	}

	unsure := where(calls, degraded)
	v[Degraded], v[Recovered] = float64(len(unsure)), 0
	v[StrictLoose] = float64(len(where(unsure, func(c *load.Call) bool { return c.Allowed && c.Stream == strictStream.Name })))
	v[OnRights] = float64(len(where(unsure, func(c *load.Call) bool { return c.Allowed && c.Due >= from+int64(movedAfter) && c.Due < till })))
	for _, c := range unsure {
		v.raise(Recovered, time.Duration(c.Due-r.repaired()).Seconds())
	}

	during := where(calls, func(c *load.Call) bool { return c.Due >= from+int64(second) && c.Due < till })
	v[DegradedDuring] = float64(len(where(during, degraded)))
	before := where(calls, func(c *load.Call) bool { return c.Due >= r.began && c.Done < from })
	v[P99Before], v[AvailabilityBefore] = latency(before), 100-percent(len(where(before, unanswered)), len(before))
	byHome := map[int][]load.Call{}
	for _, c := range during {
		byHome[c.Home] = append(byHome[c.Home], c)
	}
	for _, own := range byHome {
		v.raise(P99During, latency(own))
	}
	others := where(calls, func(c *load.Call) bool {
		return c.Due >= from && c.Due < max(till, r.repaired()) && r.fates[key{c.Stream, c.Key}] == spared
	})
	if len(others) > 0 && v[P99Before] > 0 {
		v[Slowdown] = latency(others) / v[P99Before]
	}
}

// Colours of curves.
const (
	gray   = "#999"
	blue   = "#06c"
	green  = "#080"
	orange = "#d70"
	red    = "#c00"
)

// panels returns what is drawn of a run: admissions against their limits, and the answers that were degraded
// or did not come.
func (r *run) panels(calls []load.Call, windows []window) []report.Panel {
	seconds := r.second(r.marks[len(r.marks)-1].at)
	each := func(name, colour string, calls []load.Call) report.Curve {
		c := report.Curve{Name: name, Colour: colour, Step: 1, Values: make([]float64, int(seconds))}
		for i := range calls {
			if at := r.second(calls[i].Due); at >= 0 && int(at) < len(c.Values) {
				c.Values[int(at)]++
			}
		}
		return c
	}
	level := func(name, colour string, v float64) report.Curve {
		return report.Curve{Name: name, Colour: colour, Dashed: true, Step: seconds, Values: []float64{v}}
	}
	limit := float64(ceilingLimit.Count)
	fullest := []report.Curve{r.fullest(balancedStream.Name, blue, windows), r.fullest(strictStream.Name, green, windows), level("limit", red, limit)}
	if ceiling, ok := r.s.Bounds[BalancedDuring]; ok && ceiling != 1 {
		fullest = append(fullest, level("ceiling", orange, ceiling*limit))
	}
	hot := where(calls, func(c *load.Call) bool { return c.Stream == hotStream.Name })
	refill := float64(hotStream.Keys) * float64(hotStream.Limit.Count) / hotStream.Limit.Period.Seconds()
	panels := []report.Panel{{Title: "fixed windows: hits admitted to the fullest key", Curves: fullest}}
	if len(hot) > 0 {
		curves := []report.Curve{each("asked", gray, hot), each("admitted", blue, where(hot, admitted)), level("limit", red, refill)}
		panels = append(panels, report.Panel{Title: "token buckets of hot keys: checks a second", Curves: curves})
	}
	all := []report.Curve{each("asked", gray, calls), each("degraded", orange, where(calls, degraded)), each("unanswered", red, where(calls, unanswered))}
	return append(panels, report.Panel{Title: "all keys: checks a second", Curves: all})
}
