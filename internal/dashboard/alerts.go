package dashboard

import (
	"context"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/watch/alert"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func alertPages() []*page {
	return []*page{{
		pattern: "GET /ui/alerts", title: "Alerts", section: "Alerts", call: "GET /v1/alerts", template: "alerts", load: loadAlerts,
	}, {
		pattern: "GET " + silencePath, title: "Silence", section: "Alerts", call: silenceCall, template: "silence", load: loadSilence,
	}, {
		pattern: "POST " + silencePath, title: "Silence", section: "Alerts", call: silenceCall, template: "silence", load: postSilence,
	}}
}

type alertsView struct {
	*weirv1.ListAlertsResponse
	Active, Inactive []alertRow
	Firing, Pending  int
	Failing          int // receivers
	MaySilence       bool
}

type alertRow struct {
	*weirv1.Alert
	Tone string // of its severity
}

// Advice returns the description in pairs of a text and the command behind it.
func (a alertRow) Advice() [][]string { return withCommands(a.GetDescription()) }

func withCommands(text string) [][]string {
	return slices.Collect(slices.Chunk(strings.Split(text+"`", "`"), 2))
}

var severityTones = map[string]string{"critical": "bad", "warning": "warn", "info": "info"}

// alertsIn returns the alerts of one state.
func alertsIn(r *weirv1.ListAlertsResponse, state string) (rows []alertRow) {
	for _, a := range r.GetAlerts() {
		if a.GetState() == state {
			rows = append(rows, alertRow{a, severityTones[a.GetSeverity()]})
		}
	}
	return rows
}

func loadAlerts(ctx context.Context, q *request) (any, error) {
	r, err := q.cfg.Watch.ListAlerts(ctx, &weirv1.ListAlertsRequest{})
	if err != nil {
		return nil, err
	}
	firing, pending := alertsIn(r, alert.Firing), alertsIn(r, alert.Pending)
	v := &alertsView{
		ListAlertsResponse: r, Firing: len(firing), Pending: len(pending), MaySilence: q.May(silenceCall),
		Active: append(firing, pending...), Inactive: alertsIn(r, alert.Inactive),
	}
	for _, receiver := range r.GetReceivers() {
		if receiver.GetFailure() != "" {
			v.Failing++
		}
	}
	return v, nil
}
