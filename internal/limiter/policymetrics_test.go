package limiter_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/limiter"
)

const shadowed = `domain: shop
policies:
  - name: live
    key: [user]
    limits: [{name: day, algorithm: fixed_window, rate: 10/d}]
  - name: trial
    group: trial
    mode: shadow
    key: [user]
    limits:
      - {name: a, algorithm: fixed_window, rate: 3/d}
      - {name: b, algorithm: fixed_window, rate: 3/h}
`

// policySeries returns the series of the metrics about single policies, also those that are 0 if zeros is set.
func (w *world) policySeries(t *testing.T, zeros bool) map[string]float64 {
	t.Helper()
	families, err := w.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series := map[string]float64{}
	for _, f := range families {
		if name := f.GetName(); name != "weir_near_limit_total" && name != "weir_shadow_denied_total" && name != "weir_policy_limit" {
			continue
		}
		for _, m := range f.GetMetric() {
			labels := f.GetName()
			for _, l := range m.GetLabel() {
				labels += " " + l.GetValue()
			}
			if v := m.GetCounter().GetValue() + m.GetGauge().GetValue(); v != 0 || zeros {
				series[labels] = v
			}
		}
	}
	return series
}

func TestMetricsOfShadowsAndNearLimits(t *testing.T) {
	w := newWorld(t, shadowed)
	b := &limiter.Batch{}
	for range 10 {
		b.Requests = append(b.Requests, request("shop", "user", "7"))
	}
	peek := request("shop", "user", "7")
	peek.Peek, peek.NoHits = true, true
	b.Requests = append(b.Requests, peek)
	w.Check(t.Context(), b)
	want := map[string]float64{
		"weir_near_limit_total shop live":     2, // 1 and 0 are left; 2 are a whole fifth
		"weir_shadow_denied_total shop trial": 7,
		"weir_policy_limit shop day live":     10, "weir_policy_limit shop a trial": 3, "weir_policy_limit shop b trial": 3,
	}
	if got := w.policySeries(t, false); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMetricsOfPoliciesAreBounded(t *testing.T) {
	w := newWorld(t, shadowed)
	w.check(t, request("shop", "user", "7"))
	var many strings.Builder
	many.WriteString("domain: many\npolicies:\n")
	for i := range 1010 {
		fmt.Fprintf(&many, "  - {name: p%d, mode: shadow, match: {n: n%d}, key: [], limits: [%s]}\n",
			i, i, "{name: l, algorithm: fixed_window, rate: 0/s}")
	}
	w.apply(t, many.String())
	w.check(t, request("many", "n", "n1009"))
	series := w.policySeries(t, true)
	if got := series["weir_shadow_denied_total many _other"]; got != 1 {
		t.Errorf("the last policy has counted %v shadow denials as _other, want 1", got)
	}
	if want := 3*1000 + 4; len(series) != want { // _other and _inline have two each
		t.Errorf("%d series, want %d: those of the first 1,000 policies in force", len(series), want)
	}
}
