package dashboard

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The API calls that the pages of policies stand for.
const (
	readPolicies     = "GET /v1/policies"
	applyPolicies    = "PUT /v1/policies/{domain}"
	rollBackPolicies = "POST /v1/policies/{domain}/rollback"
)

// policyPages returns the pages of policies. No name has a tilde, so none is taken for ~edit or its like.
func policyPages() []*page {
	const domain = " /ui/policies/{domain}"
	pages := []*page{
		{pattern: "GET /ui/policies", title: "Policies", call: readPolicies, template: "policies", windows: upToAWeek, load: loadPolicies},
		{pattern: "GET /ui/policies/~new", title: "New domain", call: applyPolicies, template: "policy_new", load: loadNewDomain},
		{pattern: "GET" + domain, call: readPolicies, template: "policy_domain", windows: upToAWeek, load: loadDomain},
		{pattern: "GET" + domain + "/{policy}", call: "GET /v1/keys/top", template: "policy", windows: upToADay, load: loadPolicy},
		{pattern: "GET" + domain + "/~text", call: readPolicies, load: serveDocument},
		{pattern: "GET" + domain + "/~diff", call: readPolicies, template: "policy_diff", load: comparing(loadPolicyDiff)},
		{pattern: "GET" + domain + "/~edit", call: applyPolicies, template: "policy_edit", load: loadEditor},
		{pattern: "POST" + domain + "/~edit", call: applyPolicies, template: "policy_edit", maxForm: maxPolicyForm, load: comparing(postEditor)},
		{pattern: "GET" + domain + "/~rollback", call: rollBackPolicies, template: "policy_rollback", load: comparing(loadRollback)},
		{pattern: "POST" + domain + "/~rollback", call: rollBackPolicies, template: "policy_rollback", load: comparing(postRollback)},
	}
	pages = append(pages, rolloutPages()...)
	for _, p := range pages {
		p.section = "Policies"
	}
	return pages
}

const (
	policiesAPage   = 50
	countedPolicies = 10_000 // the most of which GetStats tells
)

// A policyRow is a policy with its counts in the window.
type policyRow struct {
	*policy.CompiledPolicy
	Counts               *weirv1.PolicyCounts // nil if it met no check
	Rate                 float64              // checks a second
	Rollout, Quarantined bool                 // of its domain
}

// A policyTable is one page of the policies in force.
type policyTable struct {
	Rows               []policyRow
	First, Last, Total int    // the places of Rows among all that fit the filter, from 1
	Previous, Next     string // addresses; empty if there is no such page
	Partial            bool   // more policies met checks than were counted
	OneDomain          bool

	Quarantined []policystore.Quarantined
	Emergencies []*weirv1.Emergency
	Rollouts    []*weirv1.Rollout
	stats       *weirv1.GetStatsResponse
	// Emptied are the first domains that had policies and have none now.
	Emptied []string

	q *request
}

// MayMove is [request.MayMove].
func (t *policyTable) MayMove(domain string) bool { return t.q.MayMove(domain) }

func loadPolicies(ctx context.Context, q *request) (any, error) {
	domain := strings.TrimSpace(q.Query.Get("domain"))
	t, err := q.policyTable(ctx, domain)
	if err != nil {
		return nil, err
	}
	visible, err := watch.Domains(ctx, domain)
	for _, d := range q.cfg.State().Domains {
		if d.Newest().Text.Empty() && watch.Covers(visible, d.Name) && len(t.Emptied) < maxSuggestions {
			t.Emptied = append(t.Emptied, d.Name)
		}
	}
	return t, err
}

// policyTable returns the policies of a domain, or of all the caller's for "", as the address filters and orders them.
func (q *request) policyTable(ctx context.Context, domain string) (*policyTable, error) {
	domains, err := watch.Domains(ctx, domain)
	if err != nil {
		return nil, err
	}
	number, err := wholeNumber("page", q.Query.Get("page"))
	if err != nil {
		return nil, err
	}
	order, known := policyOrders[cmp.Or(q.Query.Get("sort"), "domain")]
	if !known {
		return nil, watch.Invalid("sort", "%.32q is not one of domain, checks, denied", q.Query.Get("sort"))
	}
	t := &policyTable{OneDomain: q.pathName("domain") != "", q: q}
	t.ask(ctx, q, domain, domains)
	rows := t.rows(q, domains)
	slices.SortStableFunc(rows, order)

	lastPage := max((len(rows)+policiesAPage-1)/policiesAPage, 1)
	at := max(int(min(number, uint64(lastPage))), 1)
	t.First, t.Last, t.Total = (at-1)*policiesAPage+1, min(at*policiesAPage, len(rows)), len(rows)
	t.Rows = rows[t.First-1 : t.Last]
	if at > 1 {
		t.Previous = q.With("page", strconv.Itoa(at-1), "done", "")
	}
	if at < lastPage {
		t.Next = q.With("page", strconv.Itoa(at+1), "done", "")
	}
	return t, nil
}

var policyOrders = map[string]func(a, b policyRow) int{
	"domain": func(a, b policyRow) int { return strings.Compare(a.Domain, b.Domain) },
	"checks": func(a, b policyRow) int { return cmp.Compare(b.Counts.GetChecks(), a.Counts.GetChecks()) },
	"denied": func(a, b policyRow) int {
		return cmp.Compare(b.Counts.GetDenied()+b.Counts.GetShadowDenied(), a.Counts.GetDenied()+a.Counts.GetShadowDenied())
	},
}

// ask fetches the counts, and what goes on in the domains.
func (t *policyTable) ask(ctx context.Context, q *request, domain string, domains []string) {
	var (
		emergencies *weirv1.ListEmergenciesResponse
		rollouts    *weirv1.ListRolloutsResponse
	)
	q.together(
		into(ctx, &t.stats, q.cfg.Watch.GetStats, &weirv1.GetStatsRequest{Window: q.Window.Name, Domain: domain, Limit: countedPolicies}),
		into(ctx, &emergencies, q.cfg.Admin.ListEmergencies, &weirv1.ListEmergenciesRequest{}),
		into(ctx, &rollouts, q.cfg.Admin.ListRollouts, &weirv1.ListRolloutsRequest{}),
	)
	t.Partial = len(t.stats.GetPolicies()) == countedPolicies
	covered := func(domain string) bool { return watch.Covers(domains, domain) }
	t.Emergencies = slices.DeleteFunc(emergencies.GetEmergencies(), func(e *weirv1.Emergency) bool {
		return !slices.ContainsFunc(e.GetDomains(), covered)
	})
	t.Rollouts = slices.DeleteFunc(rollouts.GetRollouts(), func(r *weirv1.Rollout) bool {
		return r.GetState() != weirv1.Rollout_STATE_RUNNING || !covered(r.GetDomain())
	})
	t.Quarantined = slices.DeleteFunc(slices.Clone(q.cfg.Quarantined()), func(d policystore.Quarantined) bool { return !covered(d.Domain) })
}

// rows returns the policies that fit the filter. Of a rollout's candidate it returns those that are new.
func (t *policyTable) rows(q *request, domains []string) (rows []policyRow) {
	type name struct{ domain, policy string }
	seconds := countedSeconds(t.stats, q.Now())
	counted, inRollout := make(map[name]*weirv1.PolicyCounts, len(t.stats.GetPolicies())), map[name]bool{}
	for _, c := range t.stats.GetPolicies() {
		counted[name{c.GetDomain(), c.GetPolicy()}] = c
	}
	snapshot, part := q.cfg.Policies(), strings.ToLower(strings.TrimSpace(q.Query.Get("name")))
	for _, p := range snapshot.Policies { // candidates come last
		n := name{p.Domain, p.Name}
		if !watch.Covers(domains, p.Domain) || inRollout[n] || part != "" && !strings.Contains(strings.ToLower(p.Name), part) {
			continue
		}
		row := policyRow{CompiledPolicy: p, Counts: counted[n], Rollout: snapshot.Rollout(p.Domain) != nil}
		row.Rate = float64(row.Counts.GetChecks()) / seconds
		row.Quarantined = slices.ContainsFunc(t.Quarantined, func(d policystore.Quarantined) bool { return d.Domain == p.Domain })
		if rows = append(rows, row); row.Rollout {
			inRollout[n] = true
		}
	}
	return rows
}

// wholeNumber reads a parameter; an empty one is 0.
func wholeNumber(field, text string) (uint64, error) {
	n, err := strconv.ParseUint(cmp.Or(strings.TrimSpace(text), "0"), 10, 64)
	if err != nil {
		return 0, watch.Invalid(field, "%.32q is not a whole number", text)
	}
	return n, nil
}

// pathName returns the name of a domain or policy in the path, as policyPath has written it.
func (q *request) pathName(wildcard string) string {
	name := q.r.PathValue(wildcard)
	if name == "~." || name == "~.." {
		return name[1:]
	}
	return name
}

// PathDomain returns the domain that the path names.
func (q *request) PathDomain() string { return q.pathName("domain") }

// MayEdit reports whether the caller may change policies.
func (q *request) MayEdit() bool { return q.MayIn(applyPolicies, q.PathDomain()) }
