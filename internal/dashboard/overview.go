package dashboard

import (
	"context"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/dashboard/chart"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/alert"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func overviewPages() []*page {
	return []*page{{
		pattern: "GET /ui/{$}", title: "Overview", section: "Overview", call: "GET /v1/keys/top", template: "overview",
		windows: upToADay, load: loadOverview,
	}}
}

// overviewRows is the length of the overview's tables.
const overviewRows = 8

const (
	// overviewProblems is how many problems the overview shows.
	overviewProblems = 5
	// diagnosisTime is how long the overview waits for members, as its other questions do.
	diagnosisTime = 800 * time.Millisecond
)

// A problemRow is a problem as weir doctor prints it.
type problemRow struct{ *weirv1.ClusterProblem }

// Tone returns the class of the severity's colour.
func (p problemRow) Tone() string { return severityTones[p.GetSeverity()] }

// Steps returns what to do next, in pairs of a text and the command behind it.
func (p problemRow) Steps() [][]string { return withCommands(p.GetNext()) }

// Logged returns what the nodes have logged about the problem.
func (p problemRow) Logged() []string { return alert.TroubleLines(p.ClusterProblem) }

// OfAttack reports whether the page Security has more about the problem.
func (p problemRow) OfAttack() bool { return alert.OfIncidents(p.ClusterProblem) }

type overview struct {
	Rates           rates
	Totals          *counts
	Accuracy        *weirv1.Accuracy
	Checks, Latency *chart.Chart
	Keys            []*weirv1.TopKey
	Policies        []*weirv1.PolicyCounts
	Emergencies     []*weirv1.Emergency
	Rollouts        []*weirv1.Rollout
	Problems        []problemRow
	MoreProblems    int
	// Cluster is empty if the visitor may not see it.
	Cluster clusterView
	// Alarms counts the open incidents that are no remarks, unless a problem tells of them.
	Alarms int
}

func loadOverview(ctx context.Context, q *request) (any, error) {
	domain, window := q.Query.Get("domain"), q.Window.Name
	if _, err := watch.Domains(ctx, domain); err != nil {
		return nil, err
	}
	var (
		stats, minute *weirv1.GetStatsResponse
		keys          *weirv1.GetTopKeysResponse
		emergencies   *weirv1.ListEmergenciesResponse
		rollouts      *weirv1.ListRolloutsResponse
		found         *weirv1.DiagnoseResponse
	)
	briefly, cancel := context.WithTimeout(ctx, diagnosisTime)
	defer cancel()
	var cluster clusterView
	q.together(
		func() error { return cluster.askBriefly(briefly, q) },
		into(ctx, &stats, q.cfg.Watch.GetStats, &weirv1.GetStatsRequest{Window: window, Domain: domain, Limit: overviewRows}),
		into(ctx, &minute, q.cfg.Watch.GetStats, &weirv1.GetStatsRequest{Window: watch.Minute.Name, Domain: domain, Limit: 1}),
		into(ctx, &keys, q.cfg.Watch.GetTopKeys, &weirv1.GetTopKeysRequest{By: "denied", Window: window, Domain: domain, Limit: overviewRows}),
		into(ctx, &emergencies, q.cfg.Admin.ListEmergencies, &weirv1.ListEmergenciesRequest{}),
		into(ctx, &rollouts, q.cfg.Admin.ListRollouts, &weirv1.ListRolloutsRequest{}),
		into(briefly, &found, q.cfg.Watch.Diagnose, &weirv1.DiagnoseRequest{}),
	)
	alarms, all := openAlarms(ctx, q, domain), found.GetProblems()
	var problems []problemRow
	for _, p := range all[:min(len(all), overviewProblems)] {
		problems = append(problems, problemRow{p})
		if (problemRow{p}).OfAttack() {
			alarms = 0
		}
	}
	return &overview{
		Rates: ratesOf(minute, q.Now()), Totals: stats.GetTotals(), Checks: rateChart(stats, q.Now()), Latency: latencyChart(stats),
		Keys: keys.GetKeys(), Policies: stats.GetPolicies(), Emergencies: emergencies.GetEmergencies(),
		Problems: problems, MoreProblems: len(all) - len(problems),
		Accuracy: stats.GetAccuracy(), Alarms: alarms, Cluster: cluster,
		Rollouts: slices.DeleteFunc(rollouts.GetRollouts(), func(r *weirv1.Rollout) bool { return r.GetState() != weirv1.Rollout_STATE_RUNNING }),
	}, nil
}

// enoughVerified is a sample that counts even if most checks could not be verified.
const enoughVerified = 1000

// Exact reports whether the lack of wrong verdicts says something: enough were verified, and under 1 % were degraded.
func (o *overview) Exact() bool {
	return o.Accuracy.GetJudged() > min(o.Accuracy.GetLeftOut(), enoughVerified) && 100*o.Totals.GetDegraded() < o.Totals.GetChecks()
}
