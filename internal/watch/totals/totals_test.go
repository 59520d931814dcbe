package totals_test

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/watch/totals"
)

func TestCountersAndHistogramsContinue(t *testing.T) {
	var all totals.Totals
	for round := 1; round <= 3; round++ {
		counter := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "a_total"}, []string{"label"})
		gauge := prometheus.NewGauge(prometheus.GaugeOpts{Name: "b"})
		histogram := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "c", Buckets: []float64{1, 10}})
		counter.WithLabelValues("x").Add(1)
		counter.WithLabelValues("y").Add(10)
		gauge.Set(7)
		histogram.Observe(5)
		registry := prometheus.NewPedanticRegistry()
		collectors := []prometheus.Collector{all.Continue(counter), all.Continue(gauge), all.Continue(histogram)}
		registry.MustRegister(collectors...)
		for range 2 { // reading changes nothing
			families, err := registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			series, h := families[0].GetMetric(), families[2].GetMetric()[0].GetHistogram()
			got := [...]float64{
				series[0].GetCounter().GetValue(), series[1].GetCounter().GetValue(), families[1].GetMetric()[0].GetGauge().GetValue(),
				h.GetSampleSum(), float64(h.GetBucket()[0].GetCumulativeCount()), float64(h.GetBucket()[1].GetCumulativeCount()),
			}
			n := float64(round)
			if want := [...]float64{n, 10 * n, 7, 5 * n, 0, n}; got != want {
				t.Errorf("round %d: got %v, want %v", round, got, want)
			}
		}
		for _, c := range collectors {
			all.Record(c)
		}
	}
}
