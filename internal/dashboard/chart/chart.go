// Package chart lays out series over time, as paths of SVG with the labels of their axes and a table of the same
// numbers. It is pure.
package chart

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The drawing is so wide and high; the page stretches it.
const (
	Width  = 1000
	Height = 200
)

// maxRows bounds the table of a chart. Each row has the mean of some points.
const maxRows = 30

// A Series is one line.
type Series struct {
	Name   string
	Class  string    // chooses its colour and dashes
	Values []float64 // one for each step
	Filled bool
}

// An Event is a moment to mark.
type Event struct {
	Time time.Time
	Text string
}

// A Spec is what a chart shows. All series have equally many values.
type Spec struct {
	Title  string
	Start  time.Time
	Step   time.Duration
	Format func(float64) string
	Series []Series
	Events []Event
	// Columns draws each value as a column rather than as a point of a line.
	Columns bool
}

// A Chart is ready to be drawn.
type Chart struct {
	Title  string
	Lines  []Line
	YTicks []string  // from the top to 0, evenly spaced
	XTicks []string  // from left to right, in UTC
	XAt    []float64 // where they stand, in hundredths of the width
	Marks  []Mark
	Rows   []Row
}

// A Line is a series as paths.
type Line struct{ Name, Class, Path, Area string }

// A Mark is an event at its place.
type Mark struct {
	X          int
	Time, Text string
}

// A Row is a span of time with the value of each series.
type Row struct {
	X, Width int
	Time     string
	Values   []string
}

// New lays a chart out.
func New(s Spec) *Chart {
	c := &Chart{Title: s.Title}
	if len(s.Series) == 0 || len(s.Series[0].Values) < 2 {
		return c
	}
	highest := 0.0
	for _, series := range s.Series {
		highest = max(highest, slices.Max(series.Values))
	}
	const ticks = 4
	top, points := ticks*roundUp(highest/ticks), len(s.Series[0].Values)
	span := time.Duration(points-1) * s.Step
	for i := range ticks + 1 {
		c.YTicks = append(c.YTicks, s.Format(top*float64(ticks-i)/ticks))
	}
	draw, margin := lineOf, time.Duration(0)
	if s.Columns {
		draw, margin = columnsOf, s.Step/2
	}
	c.placeTicks(s.Start.Add(-margin), span+2*margin)
	for _, series := range s.Series {
		c.Lines = append(c.Lines, draw(series, top))
	}
	for _, e := range s.Events {
		if at := e.Time.Sub(s.Start); at >= 0 {
			c.Marks = append(c.Marks, Mark{int(Width * min(float64(at)/float64(span), 1)), clockTime(e.Time, span), e.Text})
		}
	}
	for from, each := 0, (points+maxRows-1)/maxRows; from < points; from += each {
		to := min(from+each, points)
		row := Row{X: Width * from / points, Width: Width*to/points - Width*from/points}
		row.Time = clockTime(s.Start.Add(time.Duration(from)*s.Step), span)
		for _, series := range s.Series {
			row.Values = append(row.Values, s.Format(mean(series.Values[from:to])))
		}
		c.Rows = append(c.Rows, row)
	}
	return c
}

const day = 24 * time.Hour

// tickSteps are the round distances between the ticks of a time axis.
var tickSteps = []time.Duration{
	time.Second, 5 * time.Second, 15 * time.Second, time.Minute, 2 * time.Minute, 15 * time.Minute, time.Hour, 6 * time.Hour, day, 2 * day, 7 * day,
}

// placeTicks labels up to six round times.
func (c *Chart) placeTicks(start time.Time, span time.Duration) {
	step := span / 5
	if i, _ := slices.BinarySearch(tickSteps, step); i < len(tickSteps) {
		step = tickSteps[i]
	}
	precision := span
	if step >= time.Minute {
		precision = max(span, time.Hour) // without seconds
	}
	for at := start.Add(step - 1).Truncate(step); span > 0 && at.Sub(start) <= span; at = at.Add(step) {
		c.XTicks, c.XAt = append(c.XTicks, clockTime(at, precision)), append(c.XAt, math.Round(1000*float64(at.Sub(start))/float64(span))/10)
	}
}

// lineOf draws a series. It leaves out the points within a level stretch.
func lineOf(s Series, top float64) Line {
	path, last := []byte{'M'}, len(s.Values)-1
	y := func(i int) int { return Height - int(math.Round(Height*s.Values[i]/top)) }
	for i := range s.Values {
		if i == 0 || i == last || y(i) != y(i-1) || y(i) != y(i+1) {
			path = append(strconv.AppendInt(path, int64(Width*i/last), 10), ',')
			path = append(strconv.AppendInt(path, int64(y(i)), 10), ' ')
		}
	}
	line := Line{Name: s.Name, Class: s.Class, Path: string(path[:len(path)-1])}
	if s.Filled {
		line.Area = line.Path + "V" + strconv.Itoa(Height) + "H0Z"
	}
	return line
}

// columnsOf draws a series as an area of columns. Each value above 0 is high enough to be seen.
func columnsOf(s Series, top float64) Line {
	var path []byte
	each := float64(Width) / float64(len(s.Values))
	for i, v := range s.Values {
		if v > 0 {
			path = fmt.Appendf(path, "M%.0f %dv-%.0fh%.0fV%dZ", each*(float64(i)+0.15), Height, max(Height*v/top, 2), each*0.7, Height)
		}
	}
	return Line{Name: s.Name, Class: s.Class + " upright", Area: string(path)}
}

func mean(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}

// roundUp returns the next round number, and 1 for 0.
func roundUp(v float64) float64 {
	if v <= 0 {
		return 1
	}
	unit := math.Pow(10, math.Floor(math.Log10(v)))
	for _, m := range []float64{1, 1.5, 2, 2.5, 3, 4, 5, 6, 8} {
		if v <= m*unit {
			return m * unit
		}
	}
	return 10 * unit
}

// clockTime writes a time as precisely as a chart of some span needs it.
func clockTime(t time.Time, span time.Duration) string {
	switch {
	case span > 14*day:
		return t.UTC().Format("Jan 2")
	case span > 48*time.Hour:
		return t.UTC().Format("Jan 2 15h")
	case span > 20*time.Minute:
		return t.UTC().Format("15:04")
	}
	return t.UTC().Format("15:04:05")
}

// Short writes a number with three digits, as 12.3k.
func Short(v float64) string {
	if v < 0 {
		return "-" + Short(-v)
	}
	if v > 0 && v < 0.001 {
		return "<0.001"
	}
	unit := 0
	for ; v >= 999.5 && unit < 4; unit++ {
		v /= 1000
	}
	if v >= 999.5 {
		return strconv.FormatFloat(v, 'f', 0, 64) + "T"
	}
	return strconv.FormatFloat(v, 'g', 3, 64) + strings.TrimSpace(" kMGT"[unit:unit+1])
}

// Seconds writes a time with three digits, as 1.25 ms.
func Seconds(s float64) string {
	switch {
	case s == 0:
		return "0"
	case s < 0:
		return "-" + Seconds(-s)
	case s < 0.9995e-3:
		return Short(s*1e6) + " µs"
	case s < 0.9995:
		return Short(s*1e3) + " ms"
	}
	return Short(s) + " s"
}
