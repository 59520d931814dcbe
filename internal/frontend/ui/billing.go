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
	"github.com/weir-io/weir/limiter"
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

// markWords explain the marks of rows. docs/quotas.md says more.
var markWords = map[string]string{
	ledger.Lost:     "Counts were lost in this period, so the row may be too low or too high. The export says when and why.",
	ledger.Expired:  "The period begins before the oldest day that the ledger keeps, so the row may be too low.",
	ledger.Pending:  "A node is out of reach, or has hits that it has not delivered yet. Look again later.",
	ledger.Unnamed:  "Some hits are in a row whose key is unknown.",
	ledger.Overlap:  "The record expired under v0.5.0, which may have exported some of these days. Do not bill those again.",
	ledger.Partial:  "The key may have further rows in other regions.",
	ledger.Regional: "The row is this region's part of a global policy. weir billing --all-regions adds up the parts.",
	ledger.Degraded: "Some requests were decided without their owner, and one of those may count twice.",
	ledger.Keyed:    "Several regions have calls with an idempotency key, and may have counted the same call.",
}

type billingView struct {
	Domains        []string // that have a metered policy
	Domain, Period string
	Rows           []*weirv1.BillingRow
	Pages          pager
	// Totals has the sum of all pages for each limit, and Marks explains those that occur.
	Totals []billingTotal
	Marks  map[string]string
}

// A billingTotal is what all customers have used of one limit.
type billingTotal struct {
	Policy, Limit, Unit string
	Used                int64
	// Marked is how many of its rows may not be exact.
	Marked uint64
}

// sum sets the totals and the marks of all rows.
func (v *billingView) sum(rows []*weirv1.BillingRow) {
	v.Marks = map[string]string{}
	places := map[billingTotal]int{}
	for _, row := range rows {
		limit := billingTotal{Policy: row.GetPolicy(), Limit: row.GetLimitName(), Unit: row.GetUnit()}
		if _, known := places[limit]; !known {
			places[limit], v.Totals = len(v.Totals), append(v.Totals, limit)
		}
		total := &v.Totals[places[limit]]
		total.Used += row.GetUsed()
		total.Marked += uint64(min(len(row.GetMarks()), 1))
		for _, mark := range row.GetMarks() {
			v.Marks[mark] = markWords[mark]
		}
	}
	slices.SortFunc(v.Totals, func(a, b billingTotal) int {
		return cmp.Or(cmp.Compare(a.Policy, b.Policy), cmp.Compare(a.Limit, b.Limit))
	})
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
	if ctx.Err() != nil {
		err = &limiter.Error{Code: limiter.DeadlineExceeded, Message: "the rows took too long for a page: export them, which has no such limit"}
	}
	if err != nil {
		q.notice(q.refusal(err))
		return v, nil
	}
	all := bill.Rows()
	if all.GetLossy() {
		q.notice("Counts of this period may have been lost, so whole customers may be missing: " + render.Losses(all.GetLosses()) + ".")
	}
	isOpen := func(row *weirv1.BillingRow) bool { return row.GetClosedAt() == "" }
	if v.Period == ledger.Closed && slices.ContainsFunc(all.GetRows(), isOpen) {
		q.notice("A period has just ended, and its rows are not final. They have no row_id until it closes, within five minutes.")
	}
	slices.SortStableFunc(all.Rows, func(a, b *weirv1.BillingRow) int { return cmp.Compare(v.Name(a), v.Name(b)) })
	v.Rows, v.Pages = pageOf(q, all.Rows)
	v.sum(all.Rows)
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
