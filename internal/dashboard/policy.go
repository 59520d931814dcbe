package dashboard

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/dashboard/chart"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// policyKeys is the length of the tables of keys.
const policyKeys = 10

type policyPage struct {
	Name            string
	Policy          *policyRow // nil if none of the name is in force
	Absent          string     // what the name stands for then
	Text            excerpt
	Chart           *chart.Chart
	Totals          *counts
	Rate            float64 // checks a second
	Busiest, Denied []*weirv1.TopKey
	Estimate        *estimate // nil if no rate was entered
	BadRate         string
}

func loadPolicy(ctx context.Context, q *request) (any, error) {
	domain, name, window := q.PathDomain(), q.pathName("policy"), q.Window.Name
	q.Title = printable.Cut(printable.Text(name), 2*bounds.MaxName)
	var (
		stats           *weirv1.GetStatsResponse
		busiest, denied *weirv1.GetTopKeysResponse
	)
	top := func(by string) *weirv1.GetTopKeysRequest {
		return &weirv1.GetTopKeysRequest{By: by, Window: window, Domain: domain, Policy: name, Limit: policyKeys}
	}
	q.together(
		into(ctx, &stats, q.cfg.Watch.GetStats, &weirv1.GetStatsRequest{Window: window, Domain: domain, Policy: name, Limit: 1}),
		into(ctx, &busiest, q.cfg.Watch.GetTopKeys, top("checks")),
		into(ctx, &denied, q.cfg.Watch.GetTopKeys, top("denied")),
	)
	d := &policyPage{
		Name: name, Chart: rateChart(stats, q.Now(), q.versionEvents(ctx)...), Totals: stats.GetTotals(),
		Rate:    float64(stats.GetTotals().GetChecks()) / countedSeconds(stats, q.Now()),
		Busiest: busiest.GetKeys(), Denied: denied.GetKeys(),
	}
	if text := strings.TrimSpace(q.Query.Get("rate")); text != "" {
		old := specIn(q.cfg.Policies(), domain, name)
		if l, err := withRate(old, printable.Cut(text, bounds.MaxName)); err != nil {
			d.BadRate = sentence(err.Error())
		} else {
			d.Estimate = estimateOf(ctx, q, name, old, []document.Limit{l})
		}
	}
	snapshot := q.cfg.Policies()
	at := slices.IndexFunc(snapshot.Policies, func(p *policy.CompiledPolicy) bool { return p.Domain == domain && p.Name == name })
	if at < 0 {
		d.Absent = absentPolicy(name)
		return d, nil
	}
	d.Policy = &policyRow{CompiledPolicy: snapshot.Policies[at], Rollout: snapshot.Rollout(domain) != nil}
	if !q.Live {
		d.Text = q.policyText(ctx, snapshot, d.Policy.CompiledPolicy)
	}
	return d, nil
}

// absentPolicy says what a name stands for that no policy in force has.
func absentPolicy(name string) string {
	switch list, isList := strings.CutPrefix(name, "list:"); {
	case name == limiter.InlinePolicy:
		return "This name stands for inline limits, which are sent with requests. The callers set them, so they have no text here."
	case name == "_other":
		return "This name stands for the policies that could not be counted separately for lack of memory. A higher watch_memory makes room."
	case isList:
		return "This name stands for the requests that the list " + printable.Text(list) + " decides. The command weir lists shows its entries."
	case name == "client":
		return "This name stands for the requests that the record of their client decides. The command weir clients shows the records."
	}
	return "This domain has no active policy of this name. If it was renamed or removed, the domain's versions show when."
}

// policyText returns the lines of a policy in its document. The policy of an emergency has none.
func (q *request) policyText(ctx context.Context, snapshot *policy.Snapshot, p *policy.CompiledPolicy) excerpt {
	ofEmergency := func(p *policy.CompiledPolicy) bool {
		return p.Spec().By != "" && strings.HasPrefix(p.Name, p.Spec().By+":")
	}
	if ofEmergency(p) {
		return excerpt{}
	}
	var text string
	if p.Arm == policy.Candidate {
		text = string(snapshot.Rollout(p.Domain).Candidate.Text)
	} else if found, err := q.cfg.Admin.GetPolicies(ctx, &weirv1.GetPoliciesRequest{Domain: p.Domain}); err == nil {
		text = found.GetDocuments()[0].GetText()
	} else {
		q.optional(err)
	}
	from, to := p.Spec().Line, math.MaxInt
	for _, other := range snapshot.Policies {
		if other.Domain == p.Domain && other.Arm == p.Arm && other.Spec().Line > from && !ofEmergency(other) {
			to = min(to, other.Spec().Line)
		}
	}
	lines := slices.Collect(strings.Lines(linesOf(text, from, to)))
	for len(lines) > 1 { // blank lines, comments and fields of the document belong to what follows
		last := lines[len(lines)-1]
		if words := strings.TrimSpace(last); words != "" && words != "-" && words[0] != '#' && !bounds.NameByte(last[0]) {
			break
		}
		lines = lines[:len(lines)-1]
	}
	return excerptOf(strings.Join(lines, ""), from)
}
