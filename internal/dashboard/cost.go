package dashboard

import (
	"context"
	"strings"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func costPages() []*page {
	return []*page{{
		pattern: "GET /ui/cost", title: "Cost", section: "Cost", call: "GET /v1/cost", template: "cost",
		windows: upToAWeek, load: loadCost,
	}}
}

// costRows bounds each list of the page.
const costRows = 100

type costs struct {
	*weirv1.GetCostResponse
	Rows         []*weirv1.DomainCost
	Idle         []idlePolicies
	Milliseconds func(*weirv1.DomainCost) uint64
}

// idlePolicies are the first of the policies that have not done something.
type idlePolicies struct {
	Title, Advice, None string
	Policies            []*weirv1.PolicyCounts
	More                bool
}

func loadCost(ctx context.Context, q *request) (any, error) {
	r, err := q.cfg.Watch.GetCost(ctx, &weirv1.GetCostRequest{Window: q.Window.Name, Domain: q.Query.Get("domain")})
	if err != nil {
		return nil, err
	}
	if r.GetUnsure() {
		q.notice("Some checks were not counted by policy: a policy below may have matched or denied.")
	}
	idle := func(names []string, title, advice, none string) idlePolicies {
		list := idlePolicies{Title: title, Advice: advice, None: none, More: len(names) > costRows}
		for _, name := range names[:min(len(names), costRows)] {
			domain, policy, _ := strings.Cut(name, "/")
			list.Policies = append(list.Policies, &weirv1.PolicyCounts{Domain: domain, Policy: policy})
		}
		return list
	}
	return &costs{
		GetCostResponse: r, Rows: r.GetDomains()[:min(len(r.GetDomains()), costRows)],
		Milliseconds: func(d *weirv1.DomainCost) uint64 { return uint64(d.GetCpuSeconds() * 1000) },
		Idle: []idlePolicies{
			idle(r.GetNeverMatched(), "Never matched", "Requests may lack an attribute that these name.", "Every policy has matched a check."),
			idle(r.GetNeverDenied(), "Never denied", "These matched checks, and allowed all of them.", "Every policy that matched checks has denied some."),
		},
	}, nil
}
