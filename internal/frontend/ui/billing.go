package ui

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/frontend/render"
	"github.com/weir-io/weir/internal/watch/directory"
	"github.com/weir-io/weir/internal/watch/ledger"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func billingPages() []*page {
	const call = "GET /v1/billing"
	return []*page{
		{pattern: "GET /ui/billing", title: "Billing", section: "Billing", call: call, template: "billing", load: loadBilling},
		{pattern: "GET /ui/billing.csv", title: "Billing", section: "Billing", call: call, load: exportBilling},
		{pattern: "GET /ui/ledger.csv", title: "Billing", section: "Billing", call: "GET /v1/ledger", load: exportLedger},
	}
}

// billingRows is how many rows the page shows. The exports have all.
const billingRows = 100

type billingView struct {
	Domains        []string // that have a metered policy
	Domain, Period string
	Rows           []*weirv1.BillingRow
	Total          int
}

// Name returns that of a row's customer.
func (*billingView) Name(row *weirv1.BillingRow) string {
	return directory.Name(row.GetLabels(), row.GetAccount())
}

func billingRequest(q *request, domain string) *weirv1.GetBillingRequest {
	period := cmp.Or(strings.TrimSpace(q.Query.Get("period")), "current")
	return &weirv1.GetBillingRequest{Domain: domain, Period: period, Labels: "name,account,tier"}
}

func loadBilling(ctx context.Context, q *request) (any, error) {
	keys, err := newKeyCollector(ctx, q, "")
	if err != nil {
		return nil, err
	}
	v := &billingView{Domains: keys.domains(metered), Domain: q.Query.Get("domain")}
	if len(v.Domains) > 0 {
		v.Domain = cmp.Or(v.Domain, v.Domains[0])
	}
	if v.Domain == "" {
		return v, nil
	}
	in := billingRequest(q, v.Domain)
	bill, err := ledger.NewBill(in)
	if err == nil {
		err = q.cfg.Watch.FillBill(ctx, bill, func() {})
	}
	v.Period = in.GetPeriod()
	if err != nil {
		q.notice(q.refusal(err))
		return v, nil
	}
	all := bill.Rows()
	if all.GetLossy() {
		q.notice("Counts of this period may have been lost, so whole customers may be missing: " + render.Losses(all.GetLosses()) + ".")
	}
	slices.SortStableFunc(all.Rows, func(a, b *weirv1.BillingRow) int { return cmp.Compare(v.Name(a), v.Name(b)) })
	v.Rows, v.Total = all.Rows[:min(len(all.Rows), billingRows)], len(all.Rows)
	return v, nil
}

// exportBilling, like exportLedger, may take longer than the load of a page.
func exportBilling(_ context.Context, q *request) (any, error) {
	in := billingRequest(q, q.Query.Get("domain"))
	in.Labels = strings.Join(labelNames(q.clients(in.GetDomain())), ",")
	return nil, q.cfg.Watch.WriteBilling(q.context(q.r.Context()), q.w, in, true)
}

// labelNames returns the names of the labels that the clients of a domain have or had, as many as an export takes.
func labelNames(clients *directory.Clients) []string {
	usual, others := []string{"name", "account", directory.Tier}, map[string]bool{}
	for record := range clients.All {
		for _, e := range record.History() {
			for name := range e.Labels {
				others[name] = true
			}
		}
	}
	maps.DeleteFunc(others, func(name string, _ bool) bool { return slices.Contains(usual, name) })
	names := append(usual, slices.Sorted(maps.Keys(others))...)
	return names[:min(len(names), ledger.MaxBillingLabels)]
}

func exportLedger(_ context.Context, q *request) (any, error) {
	return nil, q.cfg.Watch.WriteLedgerCSV(q.context(q.r.Context()), q.w, &weirv1.GetLedgerRequest{Domain: q.Query.Get("domain"), By: "day"})
}
