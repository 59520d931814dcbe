package alert

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func newChecks() (*prometheus.Registry, *prometheus.CounterVec) {
	registry := prometheus.NewRegistry()
	counters := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "weir_checks_total"}, []string{"domain", "policy", "outcome"})
	registry.MustRegister(counters)
	return registry, counters
}

func TestRenamedPoliciesKeepTheirDomainsHourAndAreForgotten(t *testing.T) {
	registry, counters := newChecks()
	var h history
	var last readings
	hour := hourBefore(checks()).sum(domain).queries[0]
	for i := range 3 * 240 {
		counters.Reset()
		counters.WithLabelValues("shop", fmt.Sprint("p", i), "allowed").Add(10)
		last = h.sample(time.Unix(int64(15*i), 0), must(registry.Gather()), queries)
	}
	if got := last[hour.name()]; !maps.Equal(got, vector{label(domain, "shop"): 2400}) {
		t.Errorf("the hour before has %v, want 2400 checks of shop", got)
	}
	for name, tracks := range h.tracks {
		if len(tracks) > 70*4+1 {
			t.Errorf("%s follows %d series, more than 70 minutes had", name, len(tracks))
		}
		for _, track := range tracks {
			if len(track.points) > 71 {
				t.Errorf("%s keeps %d points", name, len(track.points))
			}
		}
	}
}

func TestSlowCallsOfARealHistogram(t *testing.T) {
	registry := prometheus.NewRegistry()
	took := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "weir_check_duration_seconds", Buckets: []float64{0.001, 0.01, 0.02},
	}, []string{"path"})
	registry.MustRegister(took)
	for range 100 {
		took.WithLabelValues("local").Observe(0.015)
		took.WithLabelValues("forwarded").Observe(0.0001)
	}
	r := &round{now: time.Unix(0, 0), led: true}
	r.readings = map[string]readings{"n1": new(history).sample(r.now, must(registry.Gather()), queries)}
	got := verdict{}.next(r).Active
	if value := got["WeirChecksSlow/warning"][label(instance, "n1")].Value; len(got) != 1 || spanText(value) != "19.9ms" {
		t.Errorf("got %v, want WeirChecksSlow alone with 19.9 ms", got)
	}
}

func TestInstancesAndMessagesAreBounded(t *testing.T) {
	r := &round{led: true}
	for i := range 20_000 {
		r.down = append(r.down, fmt.Sprint("a-long-name-of-a-node-", i))
	}
	if got := len(verdict{}.next(r).Active["WeirNodeDown/critical"]); got != maxInstances {
		t.Errorf("got %d instances, want %d", got, maxInstances)
	}
	packed, back := must(pack(state{Heard: r.down})), state{}
	if err := unpack(packed, &back); err != nil || len(packed) > packFrom || len(back.Heard) != len(r.down) {
		t.Errorf("%d bytes bring %d of %d names, %v", len(packed), len(back.Heard), len(r.down), err)
	}
}

// BenchmarkSample reads the most series that checks have: 1,000 busy policies, each in its own domain.
func BenchmarkSample(b *testing.B) {
	registry, counters := newChecks()
	var all []prometheus.Counter
	for i := range 1000 {
		for _, rest := range [][2]string{{"p", "allowed"}, {"p", "denied"}, {"_none", "allowed"}, {"_none", "denied"}, {"_none", "error"}} {
			all = append(all, counters.WithLabelValues(fmt.Sprint("d", i), rest[0], rest[1]))
		}
	}
	var h history
	for now := time.Unix(0, 0); b.Loop(); now = now.Add(sampleEvery) {
		for _, c := range all {
			c.Inc()
		}
		h.sample(now, must(registry.Gather()), queries)
	}
}
