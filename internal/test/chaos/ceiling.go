package main

import (
	"slices"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/report"
	"github.com/weir-io/weir/internal/watch/oracle"
)

// A struck owner may lose the admissions that its replica lacks: those of the lag that the gauges showed
// before the fault, and of one flushTime, by which the lag grows between two readings. It may lose more until
// lostAfter the fault: a second in which it still decides, and the time that a driver takes to make the fault.
const (
	flushTime = 50 * time.Millisecond
	lostAfter = 1500 * time.Millisecond
)

// atRisk returns between which moments a struck owner may lose its admissions.
func (r *run) atRisk() (copied, demoted int64) {
	from, _ := r.fault()
	return from - int64(r.values[Lag]*float64(time.Millisecond)) - int64(flushTime), from + int64(lostAfter+r.s.Outlasts)
}

// A window is the admissions that certainly fell into one fixed window of one key.
type window struct {
	key
	start, end int64
	limit      int
	offered    int
	admitted   []oracle.Event
}

// windowsOf sorts the events of limits with fixed windows into these. An event that is closer to an edge than
// skew is left out.
func windowsOf(events []oracle.Event, skew time.Duration) (windows []window) {
	type name struct {
		key
		start int64
	}
	all, places := limits(), map[name]int{}
	for _, e := range events {
		l := all[e.Limit]
		period, earliest := int64(l.Period), e.Send-int64(skew)
		n := name{key{e.Limit, e.Key}, earliest - earliest%period}
		if l.Algorithm != oracle.FixedWindow || e.Unknown || e.Recv+int64(skew) >= n.start+period {
			continue
		}
		if _, known := places[n]; !known {
			places[n] = len(windows)
			windows = append(windows, window{key: n.key, start: n.start, end: n.start + period, limit: int(l.Count)})
		}
		w := &windows[places[n]]
		if w.offered++; e.Allowed {
			w.admitted = append(w.admitted, e)
		}
	}
	return windows
}

// ceilings makes the figures of the fullest windows of the balanced, the strict and the open stream: those in which the
// fault began, those that lie within it, and the rest.
func (r *run) ceilings(windows []window) {
	from, till := r.fault()
	copied, demoted := r.atRisk()
	offered, room := 0, 0
	for _, w := range windows {
		var first, during, after report.Figure
		switch w.stream {
		case balancedStream.Name:
			first, during, after = BalancedFirst, BalancedDuring, BalancedAfter
		case strictStream.Name:
			first, during, after = StrictFirst, StrictLater, StrictLater
		case openStream.Name:
			first, during, after = OpenFirst, OpenDuring, OpenAfter
		default:
			continue
		}
		offered, room = offered+w.offered, room+w.limit
		f, hits := after, len(w.admitted)
		switch {
		case w.end <= from:
			continue
		case w.start < demoted:
			f, hits = first, hits-w.lost(copied, demoted, r.fates[w.key])
		case w.end <= till:
			f = during
		}
		r.values.raise(f, float64(hits)/float64(w.limit))
	}
	r.values[Offered] = percent(offered, room) / 100
}

// lost returns how many admissions of its owner a fault may have taken from a window.
func (w *window) lost(copied, demoted int64, f fate) int {
	return len(where(w.admitted, func(e *oracle.Event) bool {
		return !e.Degraded && e.Send < demoted && (f == cold || f == orphaned && e.Recv > copied)
	}))
}

// unexplained returns the hits that owners admitted beyond a limit, in windows without a forced move. forced
// are the moments at which new owners began after one. Only a forced move loses counts, so there are no such
// hits however slow the machine is.
func unexplained(windows []window, forced []int64) (hits int) {
	for _, w := range windows {
		over := len(where(w.admitted, func(e *oracle.Event) bool { return !e.Degraded })) - w.limit
		if over > 0 && !slices.ContainsFunc(forced, func(at int64) bool { return w.start <= at && at < w.end+int64(second) }) {
			hits += over
		}
	}
	return hits
}

// fullest returns the hits of the fullest key of a stream, window by window.
func (r *run) fullest(stream, colour string, windows []window) report.Curve {
	period := int64(ceilingLimit.Period)
	first := r.began - r.began%period
	c := report.Curve{Name: stream, Colour: colour, From: r.second(first), Step: ceilingLimit.Period.Seconds()}
	c.Values = make([]float64, (r.marks[len(r.marks)-1].at-first)/period+1)
	for _, w := range windows {
		if w.stream == stream {
			i := (w.start - first) / period
			c.Values[i] = max(c.Values[i], float64(len(w.admitted)))
		}
	}
	return c
}
