package dashboard

import (
	"math"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// steadyStats returns 20 steps of 100 allowed and 10 denied checks a second, and the time within the last step.
func steadyStats(step, within time.Duration) (*weirv1.GetStatsResponse, time.Time) {
	last := time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC)
	stats := &weirv1.GetStatsResponse{Step: uint32(step.Seconds())}
	for i := 19; i >= 0; i-- {
		length := step
		if i == 0 {
			length = within
		}
		stats.Series = append(stats.Series, &counts{
			Time: timestamppb.New(last.Add(-time.Duration(i) * step)), Allowed: uint64(100 * length.Seconds()), Denied: uint64(10 * length.Seconds()),
		})
	}
	return stats, last.Add(within)
}

func TestRatesOfSteadyTraffic(t *testing.T) {
	for _, within := range []time.Duration{0, 500 * time.Millisecond} {
		if got := ratesOf(steadyStats(time.Second, within)); math.Abs(got.Allowed-100) > 0.01 || math.Abs(got.Denied-10) > 0.01 {
			t.Errorf("%v into a second: %+v, want 100 and 10", within, got)
		}
	}
}

func TestRateChartOfSteadyTrafficIsLevel(t *testing.T) {
	for _, c := range []struct{ step, within time.Duration }{
		{time.Second, 200 * time.Millisecond}, {time.Minute, 0}, {time.Minute, 200 * time.Millisecond}, {time.Minute, 20 * time.Second},
	} {
		rows := rateChart(steadyStats(c.step, c.within)).Rows
		if len(rows) < 19 {
			t.Fatalf("%+v: %d rows, want 19 or 20", c, len(rows))
		}
		for _, r := range rows {
			if len(r.Values) != 2 || r.Values[0] != "100" || r.Values[1] != "10" {
				t.Errorf("%+v: row %+v, want 100 and 10", c, r)
			}
		}
	}
}

func TestChartsWithoutAnAnswer(t *testing.T) {
	if rate, latency := rateChart(nil, time.Time{}), latencyChart(nil); len(rate.Lines)+len(latency.Lines) > 0 {
		t.Errorf("charts of nothing have lines: %+v, %+v", rate, latency)
	}
}
