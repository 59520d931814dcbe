package alert

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The states of an alert.
const (
	Firing   = "firing"
	Pending  = "pending"
	Inactive = "inactive"
)

// List returns the alerts as they were last judged. It asks no member. A caller that is limited to domains gets
// only the alerts that are about domains, with the instances of its own, and no receivers or silences.
func (a *Alerter) List(ctx context.Context) (*weirv1.ListAlertsResponse, error) {
	domains, err := watch.Domains(ctx, "")
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	s, silenced, now := a.state, a.silences, a.now()
	a.mu.Unlock()
	out := &weirv1.ListAlertsResponse{Judge: s.Judge}
	if s.Judge != "" {
		out.Judged = timestamppb.New(s.Judged)
	}
	for i := range rules {
		if rl := &rules[i]; domains == nil || rl.ofDomains {
			out.Alerts = append(out.Alerts, rl.list(s.Verdict.Active[rl.id()], domains)...)
		}
	}
	states, severities := []string{Firing, Pending, Inactive}, []string{critical, warning, info}
	slices.SortStableFunc(out.Alerts, func(a, b *weirv1.Alert) int {
		return cmp.Or(slices.Index(states, a.GetState())-slices.Index(states, b.GetState()),
			slices.Index(severities, a.GetSeverity())-slices.Index(severities, b.GetSeverity()))
	})
	for _, one := range out.GetAlerts() {
		if until := silenced.until(one.GetName(), one.GetLabels()); until.After(a.corrected(now)) {
			one.SilencedUntil = timestamppb.New(until)
		}
	}
	if domains == nil {
		out.Silences = silenced.inForce(a.corrected(now))
		for _, r := range s.Receivers {
			for _, l := range s.Listeners {
				if l.Name == r.Name {
					r.Waiting, r.Failure = r.Waiting+l.Waiting, cmp.Or(r.Failure, l.Failure)
				}
			}
			out.Receivers = append(out.Receivers,
				&weirv1.AlertReceiver{Name: r.Name, Type: r.Type, Waiting: uint32(r.Waiting), Failure: r.Failure})
		}
	}
	return out, nil
}

// list returns the instances of a rule within some domains, or else the rule as inactive.
func (rl *rule) list(instances map[labels]active, domains []string) (all []*weirv1.Alert) {
	row := func(state, summary string) *weirv1.Alert {
		return &weirv1.Alert{
			Name: rl.name, Severity: rl.severity, State: state, Summary: summary, Description: rl.description, RunbookUrl: rl.runbook(),
		}
	}
	for _, l := range slices.Sorted(maps.Keys(instances)) {
		one, state := rl.alertOf(l, instances[l]), Pending
		if instances[l].Firing {
			state = Firing
		}
		if watch.Covers(domains, one.Labels[domain]) {
			m := row(state, one.Summary)
			m.Labels, m.Since = one.Labels, timestamppb.New(one.Since)
			all = append(all, m)
		}
	}
	if len(all) == 0 {
		all = append(all, row(Inactive, "fires if "+rl.condition))
	}
	return all
}
