// Package totals lets counters and histograms continue when their collectors are replaced by new ones.
//
// A [Totals] is safe for concurrent use, and starts no goroutine that outlasts a call.
package totals

import (
	"maps"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Totals holds the final values of the counters and histograms of earlier collectors. The zero value is empty.
type Totals struct {
	mu sync.RWMutex
	// final has one entry for each series that has ever been collected. It is guarded by mu.
	final map[string]*dto.Metric
}

// Continue returns a collector that adds the totals to the values of c.
func (t *Totals) Continue(c prometheus.Collector) prometheus.Collector { return &continued{c, t} }

// Record makes the current values of a collector from Continue the new totals. The collector must not be used afterwards.
func (t *Totals) Record(c prometheus.Collector) {
	if _, isContinued := c.(*continued); !isContinued {
		return
	}
	final := map[string]*dto.Metric{}
	each(c, func(m prometheus.Metric) {
		value := new(dto.Metric)
		if m.Write(value) == nil && (value.Counter != nil || value.Histogram != nil) {
			final[seriesOf(m, value)] = value
		}
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.final == nil {
		t.final = map[string]*dto.Metric{}
	}
	maps.Copy(t.final, final)
}

// each calls f with every metric of a collector.
func each(c prometheus.Collector, f func(prometheus.Metric)) {
	metrics := make(chan prometheus.Metric, 64)
	go func() {
		defer close(metrics)
		c.Collect(metrics)
	}()
	for m := range metrics {
		f(m)
	}
}

func seriesOf(m prometheus.Metric, value *dto.Metric) string {
	parts := []string{m.Desc().String()}
	for _, label := range value.GetLabel() {
		parts = append(parts, label.GetValue())
	}
	return strings.Join(parts, "\xff")
}

type continued struct {
	prometheus.Collector
	totals *Totals
}

// Collect implements [prometheus.Collector].
func (c *continued) Collect(ch chan<- prometheus.Metric) {
	c.totals.mu.RLock()
	isFirst := len(c.totals.final) == 0
	c.totals.mu.RUnlock()
	if isFirst {
		c.Collector.Collect(ch)
		return
	}
	each(c.Collector, func(m prometheus.Metric) { ch <- continuedMetric{m, c.totals} })
}

type continuedMetric struct {
	prometheus.Metric
	totals *Totals
}

// Write implements [prometheus.Metric]. It replaces the counter or histogram of out, which the inner metric may share.
func (m continuedMetric) Write(out *dto.Metric) error {
	if err := m.Metric.Write(out); err != nil || (out.Counter == nil && out.Histogram == nil) {
		return err
	}
	m.totals.mu.RLock()
	earlier := m.totals.final[seriesOf(m, out)]
	m.totals.mu.RUnlock()
	switch {
	case earlier == nil:
	case out.Counter != nil:
		out.Counter = &dto.Counter{Value: new(earlier.GetCounter().GetValue() + out.GetCounter().GetValue())}
	case len(out.GetHistogram().GetBucket()) == len(earlier.GetHistogram().GetBucket()):
		out.Histogram = addHistograms(earlier.GetHistogram(), out.GetHistogram())
	}
	return nil
}

// addHistograms returns the sum of two histograms that have the same buckets.
func addHistograms(a, b *dto.Histogram) *dto.Histogram {
	sum := &dto.Histogram{
		SampleCount: new(a.GetSampleCount() + b.GetSampleCount()), SampleSum: new(a.GetSampleSum() + b.GetSampleSum()),
	}
	for i, bucket := range b.GetBucket() {
		count := a.GetBucket()[i].GetCumulativeCount() + bucket.GetCumulativeCount()
		sum.Bucket = append(sum.Bucket, &dto.Bucket{UpperBound: bucket.UpperBound, CumulativeCount: &count})
	}
	return sum
}
