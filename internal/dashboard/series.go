package dashboard

import (
	"time"

	"github.com/weir-io/weir/internal/dashboard/chart"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type counts = weirv1.CheckCounts

// specOf returns a chart of an answer without series, and the points that they are made of.
func specOf(title string, stats *weirv1.GetStatsResponse) (chart.Spec, []*counts) {
	spec, points := chart.Spec{Title: title, Step: time.Duration(stats.GetStep()) * time.Second, Format: chart.Short}, stats.GetSeries()
	if len(points) == 0 {
		return spec, nil
	}
	spec.Start = points[0].GetTime().AsTime()
	return spec, points
}

// rateChart shows checks a second by their outcome. The last step is still growing, so it counts for the time that
// it has had until now.
func rateChart(stats *weirv1.GetStatsResponse, now time.Time, events ...chart.Event) *chart.Chart {
	spec, points := specOf("Checks per second", stats)
	spec.Events = events
	if last := len(points) - 1; last >= 0 && now.Sub(points[last].GetTime().AsTime()) < min(spec.Step, 5*time.Second) {
		points = points[:last] // so short a part of a step is mostly noise
	}
	for i, s := range []struct {
		name, class string
		of          func(*counts) uint64
	}{
		{"Allowed", "allowed", (*counts).GetAllowed}, {"Denied", "denied", (*counts).GetDenied},
		{"Shadow would deny", "shadow", (*counts).GetShadowDenied}, {"Degraded", "degraded", (*counts).GetDegraded},
		{"Errors", "errors", (*counts).GetErrors},
	} {
		always := i < 2
		if !always && s.of(stats.GetTotals()) == 0 {
			continue
		}
		series := chart.Series{Name: s.name, Class: s.class, Filled: always}
		for _, p := range points {
			length := max(min(now.Sub(p.GetTime().AsTime()), spec.Step), time.Second)
			series.Values = append(series.Values, float64(s.of(p))/length.Seconds())
		}
		spec.Series = append(spec.Series, series)
	}
	return chart.New(spec)
}

// countedSeconds returns the seconds of an answer's window from the step of its first check on, which a mean rate is over.
func countedSeconds(stats *weirv1.GetStatsResponse, now time.Time) float64 {
	for _, p := range stats.GetSeries() {
		if p.GetChecks() > 0 {
			return max(now.Sub(p.GetTime().AsTime()).Seconds(), 1)
		}
	}
	return 1
}

// latencyChart shows the time of calls.
func latencyChart(stats *weirv1.GetStatsResponse) *chart.Chart {
	spec, points := specOf("Time of a call", stats)
	p50, p99 := chart.Series{Name: "p50", Class: "allowed", Filled: true}, chart.Series{Name: "p99", Class: "shadow"}
	for _, p := range points {
		p50.Values, p99.Values = append(p50.Values, p.GetP50()), append(p99.Values, p.GetP99())
	}
	spec.Format, spec.Series = chart.Seconds, []chart.Series{p50, p99}
	return chart.New(spec)
}

// rates are checks a second.
type rates struct{ Allowed, Denied, Degraded float64 }

// recently is the time that a present rate is the mean of.
const recently = 10 * time.Second

// ratesOf returns the present rates from the answer for a minute.
func ratesOf(minute *weirv1.GetStatsResponse, now time.Time) (r rates) {
	for _, p := range minute.GetSeries() {
		if age := now.Sub(p.GetTime().AsTime()); age < recently {
			r.Allowed, r.Denied, r.Degraded = r.Allowed+float64(p.GetAllowed()), r.Denied+float64(p.GetDenied()), r.Degraded+float64(p.GetDegraded())
		}
	}
	length := (recently - time.Second + now.Sub(now.Truncate(time.Second))).Seconds()
	return rates{r.Allowed / length, r.Denied / length, r.Degraded / length}
}
