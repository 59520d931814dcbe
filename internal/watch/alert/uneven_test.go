package alert

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestDoctorNotesANodeWithNearlyAllChecks(t *testing.T) {
	for _, row := range []struct {
		perSecond []float64 // at n1, n2 and n3
		want      string
	}{
		{[]float64{50, 2000, 0}, "n2 receives nearly all checks"},
		{[]float64{0, 900, 0}, ""},
		{[]float64{500, 2000, 0}, ""},
	} {
		inWorld(t, func(w *world) {
			for i, id := range w.table {
				checks := prometheus.NewCounter(prometheus.CounterOpts{Name: "weir_checks_total"})
				w.nodes[id].registry.MustRegister(checks)
				checks.Add(120 * row.perSecond[i])
			}
			w.wait(time.Minute)
			var got []string
			for _, note := range must(w.nodes["n1"].Diagnose(t.Context(), func() Facts { return Facts{} })).GetNotes() {
				got = append(got, note.GetCause())
			}
			if strings.Join(got, "; ") != row.want {
				t.Errorf("%v checks per second: the notes are %q, want %q", row.perSecond, got, row.want)
			}
		})
	}
}
