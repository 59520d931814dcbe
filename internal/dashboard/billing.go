package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/directory"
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

// markWords explain the marks of rows. docs/billing.md says more.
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
	Domains        []string // that have or had a metered policy
	Domain, Period string
	// Days is the period as the ledger by day takes it. It is empty if there are no rows.
	Days  string
	Rows  []*weirv1.BillingRow
	Pages pager
	// Totals has the sum of all pages for each limit, and Marks explains those that occur.
	Totals []billingTotal
	Marks  map[string]string
	// ReadAt is when an earlier page has read the rows, or zero if this one has.
	ReadAt time.Time
}

// A billingTotal is what all customers have used of one limit.
type billingTotal struct {
	Policy, Limit, Unit string
	Used, Unsettled     int64
	// Marked is how many of its rows have a mark.
	Marked uint64
}

// sum sets the totals and the marks of all rows.
func (b *readBill) sum() {
	b.marks = map[string]string{}
	places := map[billingTotal]int{}
	for _, row := range b.rows {
		limit := billingTotal{Policy: row.GetPolicy(), Limit: row.GetLimitName(), Unit: row.GetUnit()}
		if _, known := places[limit]; !known {
			places[limit], b.totals = len(b.totals), append(b.totals, limit)
		}
		total := &b.totals[places[limit]]
		total.Used += row.GetUsed()
		total.Unsettled += row.GetUnsettled()
		total.Marked += uint64(min(len(row.GetMarks()), 1))
		for _, mark := range row.GetMarks() {
			b.marks[mark] = markWords[mark]
		}
	}
	slices.SortFunc(b.totals, func(x, y billingTotal) int {
		return cmp.Or(cmp.Compare(x.Policy, y.Policy), cmp.Compare(x.Limit, y.Limit))
	})
}

// days returns the range of days that the rows cover, or "" if there are none. Customers may have different periods.
func (b *readBill) days() string {
	if len(b.rows) == 0 {
		return ""
	}
	first, last := b.rows[0].GetFrom(), b.rows[0].GetTo()
	for _, row := range b.rows {
		first, last = min(first, row.GetFrom()), max(last, row.GetTo())
	}
	return first + ".." + last
}

// Name returns that of a row's customer.
func (*billingView) Name(row *weirv1.BillingRow) string {
	return directory.Name(row.GetLabels(), row.GetAccount())
}

var nextPair = regexp.MustCompile(` [\w.:-]+=`)

// AccountAddress returns that of the page about the account of a row. That is a client, a label, or a key as NAME=VALUE pairs.
func (q *request) AccountAddress(domain, account string) string {
	if q.clients(domain).Known(account) == nil {
		first := nextPair.Split(account, 2)[0]
		if value := withoutAttribute(q, first); value != first {
			account = value
		}
	}
	return q.Link(customersPath, "domain", domain, "value", account)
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
	stored := q.cfg.State()
	for _, d := range stored.Domains { // the ledger outlasts a meter
		if watch.Covers(keys.visible, d.Name) && !slices.Contains(v.Domains, d.Name) && stored.Calendars(d.Name).Meters != nil {
			v.Domains = append(v.Domains, d.Name)
		}
	}
	if len(v.Domains) > 0 {
		v.Domain = cmp.Or(v.Domain, v.Domains[0])
	}
	if v.Domain == "" {
		return v, nil
	}
	in := billingRequest(q, v.Domain)
	v.Period = in.GetPeriod()
	var bill *readBill
	if _, refused := watch.Domains(ctx, v.Domain); refused == nil && q.Query.Has("page") {
		bill = q.bills.get(v.Domain, v.Period, q.cfg.Watch.Erasures(), q.Now())
	}
	if bill != nil {
		v.ReadAt = bill.at
	} else {
		bill, err = v.read(ctx, q, in)
	}
	if err != nil {
		q.notice(q.refusal(err))
		return v, nil
	}
	for _, text := range bill.notices {
		q.notice(text)
	}
	v.Rows, v.Pages = pageOf(q, bill.rows)
	v.Totals, v.Marks, v.Days = bill.totals, bill.marks, bill.days()
	return v, nil
}

// read reads a bill from the ledger, and keeps it for its further pages.
func (v *billingView) read(ctx context.Context, q *request, in *weirv1.GetBillingRequest) (*readBill, error) {
	erasures := q.cfg.Watch.Erasures()
	bill, err := ledger.NewBill(in)
	if err == nil {
		err = q.cfg.Watch.FillBill(ctx, bill, func() {})
	}
	if ctx.Err() != nil {
		err = &limiter.Error{Code: limiter.DeadlineExceeded, Message: "the rows took too long for a page: export them, which has no such limit"}
	}
	if err != nil {
		return nil, err
	}
	all := bill.Rows()
	b := &readBill{domain: v.Domain, period: v.Period, at: q.Now(), rows: all.GetRows(), erasures: erasures}
	if all.GetLossy() {
		b.notices = append(b.notices, "Counts of this period may have been lost, so whole customers may be missing: "+render.Losses(all.GetLosses())+".")
	}
	if n := ledger.WithEstimates(b.rows); n > 0 {
		b.notices = append(b.notices, fmt.Sprintf("Rows that hold estimates: %d. Their unsettled part is not what was used, but what was reserved.", n))
	}
	isOpen := func(row *weirv1.BillingRow) bool { return row.GetClosedAt() == "" }
	if v.Period == ledger.Closed && slices.ContainsFunc(b.rows, isOpen) {
		b.notices = append(b.notices, "A period has just ended, and its rows are not final. They have no row_id until it closes, within five minutes.")
	}
	slices.SortStableFunc(b.rows, func(x, y *weirv1.BillingRow) int { return cmp.Compare(v.Name(x), v.Name(y)) })
	b.sum()
	if len(b.rows) > pageRows {
		q.bills.put(b)
	}
	return b, nil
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
	in := &weirv1.GetLedgerRequest{Domain: q.Query.Get("domain"), Period: strings.TrimSpace(q.Query.Get("period")), By: "day"}
	return nil, q.cfg.Watch.WriteLedgerCSV(q.context(q.r.Context()), q.w, in)
}
