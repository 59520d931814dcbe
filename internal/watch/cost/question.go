package cost

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var topic = fanout.LegacyTopic("watch.cost", fanout.JSON[question](), fanout.JSON[map[string]use]())

// Bounds of an answer.
const (
	maxNamed    = 1000   // policies of a list
	maxPolicies = 10_000 // whose counts are asked for
)

// A question is what members are asked.
type question struct {
	Window  string
	Domains []string // nil = all
}

// answer returns this node's uses by domain.
func (m *Meter) answer(_ context.Context, q question) (map[string]use, error) {
	window, err := watch.ParseWindow(q.Window, watch.Hour, watch.Week)
	if err != nil {
		return nil, err
	}
	m.settle()
	m.settling.Lock()
	defer m.settling.Unlock()
	uses := m.history.sum(window)
	for domain, bytes := range m.memory {
		uses[domain] = uses[domain].plus(use{Bytes: bytes})
	}
	maps.DeleteFunc(uses, func(domain string, _ use) bool { return !watch.Covers(q.Domains, domain) })
	return uses, nil
}

// Cost answers for the cluster.
func (m *Meter) Cost(ctx context.Context, in *weirv1.GetCostRequest) (*weirv1.GetCostResponse, error) {
	window, err := watch.ParseWindow(in.GetWindow(), watch.Hour, watch.Week)
	if err != nil {
		return nil, err
	}
	domains, err := watch.Domains(ctx, in.GetDomain())
	if err != nil {
		return nil, err
	}
	var answers watch.Answers[map[string]use]
	var asking sync.WaitGroup
	asking.Go(func() {
		answers, _ = watch.Ask(ctx, m.asker, topic, question{window.Name, domains}) // strings always have JSON
	})
	counted, err := m.cfg.Stats.Stats(ctx, &weirv1.GetStatsRequest{Window: window.Name, Domain: in.GetDomain(), Limit: maxPolicies})
	if asking.Wait(); err != nil {
		return nil, err
	}
	out := &weirv1.GetCostResponse{Nodes: answers.Nodes, Missing: answers.Missing, Window: window.Name, Priced: m.cfg.Prices != Prices{}}
	out.Totals, out.Domains = m.cfg.Prices.rows(answers.Of)
	nameIdle(out, m.cfg.Policies(), domains, counted)
	return out, nil
}

// rows adds up the uses of members.
func (p Prices) rows(members []map[string]use) (totals *weirv1.DomainCost, rows []*weirv1.DomainCost) {
	row := func(domain string, u use) *weirv1.DomainCost {
		r := &weirv1.DomainCost{Domain: domain, Evaluations: u.Evaluations, CpuSeconds: u.CPU, MemoryBytes: uint64(u.Bytes), Money: p.of(u)}
		if u.Evaluations > 0 {
			r.MoneyPerMillion = r.Money / float64(u.Evaluations) * 1e6
		}
		return r
	}
	sums, all := map[string]use{}, use{}
	for _, uses := range members {
		for domain, u := range uses {
			sums[domain], all = sums[domain].plus(u), all.plus(u)
		}
	}
	for domain, u := range sums {
		rows = append(rows, row(domain, u))
	}
	slices.SortFunc(rows, func(a, b *weirv1.DomainCost) int {
		return cmp.Or(cmp.Compare(b.GetCpuSeconds(), a.GetCpuSeconds()), cmp.Compare(a.GetDomain(), b.GetDomain()))
	})
	return row("", all), rows
}

// nameIdle names the policies that have not matched, or not denied. It leaves out those that are not meant to.
func nameIdle(out *weirv1.GetCostResponse, policies *policy.Snapshot, domains []string, counted *weirv1.GetStatsResponse) {
	denials := map[string]uint64{}
	for _, p := range counted.GetPolicies() {
		denials[p.GetDomain()+"/"+p.GetPolicy()] = p.GetDenied() + p.GetShadowDenied()
	}
	_, folded := denials[other+"/"+other]
	out.Unsure = folded || len(denials) >= maxPolicies || len(counted.GetMissing()) > 0
	for _, p := range policies.Policies {
		if p.Unlimited || p.Mode == document.Off || p.Arm == policy.Candidate || !watch.Covers(domains, p.Domain) {
			continue
		}
		name := p.Domain + "/" + p.Name
		switch denied, matched := denials[name]; {
		case !matched && len(out.NeverMatched) < maxNamed:
			out.NeverMatched = append(out.NeverMatched, name)
		case matched && denied == 0 && len(out.NeverDenied) < maxNamed:
			out.NeverDenied = append(out.NeverDenied, name)
		}
	}
}
