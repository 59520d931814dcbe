package incidents

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/attack/respond"
	"github.com/weir-io/weir/internal/base/condition"
)

// The values of the label mode.
const modePropose, modeApply = "propose", "apply"

type metrics struct{ incidents, responses *prometheus.CounterVec }

// register makes the metrics. All series exist from the start, so that a rate shows the first incident.
func (t *Tracker) register() {
	m := &t.metrics
	m.incidents = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_incidents_total", Help: "Incidents that this node has raised as the leader.",
	}, []string{"kind"})
	m.responses = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_responses_total", Help: "Responses that this node has proposed and applied as the leader.",
	}, []string{"action", "mode"})
	for _, kind := range detect.Kinds() {
		m.incidents.WithLabelValues(string(kind))
	}
	for _, action := range []string{respond.Deny, respond.Limit} {
		m.responses.WithLabelValues(action, modePropose)
		m.responses.WithLabelValues(action, modeApply)
	}
	all := []prometheus.Collector{m.incidents, m.responses, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "weir_responses_active", Help: "Active responses to attacks.",
	}, func() float64 {
		_, responses, _ := t.running("", "")
		return float64(responses)
	})}
	for _, severity := range severities {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "weir_incidents_open", Help: "Open incidents; 0 at all nodes but the leader.",
			ConstLabels: prometheus.Labels{"severity": severity},
		}, func() float64 { return t.open(severity) }))
	}
	for _, c := range all {
		if err := t.cfg.Metrics.Register(c); err != nil {
			t.cfg.Logger.Warn("incidents are missing from the metrics", "err", err, condition.UntilRestart)
		}
	}
}

func (t *Tracker) open(severity string) (n float64) {
	if t.cfg.Store.Leading() {
		for _, m := range t.current().incidents {
			if m.GetState() == Open && m.GetSeverity() == severity {
				n++
			}
		}
	}
	return n
}
