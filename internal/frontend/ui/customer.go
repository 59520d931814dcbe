package ui

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/frontend/ui/chart"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/ledger"
	"github.com/weir-io/weir/policy"
	"github.com/weir-io/weir/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of a customer's page.
const (
	maxCustomerRecords = 10
	maxCustomerCharts  = 6
	maxViolationLists  = 48 // each asks all members for one attribute and value
	historyDays        = 29 // which makes one row of a chart's table a day, and one tick a week
)

// A customer is what is known of a value, besides its limits.
type customer struct {
	Name       string // the value, or its hash if it is secret
	Records    []customerRecord
	Histories  []*customerHistory
	Violations []*weirv1.Violation
}

type customerRecord struct {
	Domain, Access string
	ID, Labels     map[string]string
}

// A customerHistory is the metered usage of one key and limit.
type customerHistory struct {
	*weirv1.LedgerRow // the first one
	Chart             *chart.Chart
	Inexact           []string // days
	days              []float64
}

// findCustomer looks for a value in records, the ledger, violations and top keys, and notes the keys that have it.
func findCustomer(ctx context.Context, keys *keyCollector, text string) customer {
	q, c := keys.q, customer{Name: text}
	values := c.findRecords(keys, text)
	c.findHistories(ctx, keys, values)
	c.findViolations(ctx, keys, text)
	keys.addTop(ctx, watch.Day, mostRanks, func(key map[string]string) bool {
		for name, shown := range key {
			if slices.ContainsFunc(values, func(v string) bool { return q.labelOf(name, v) == shown }) {
				return true
			}
		}
		return false
	})
	for _, p := range keys.policies { // a quiet key is in none of those
		if key := p.Spec().Key; len(key) == 1 && !label.Hashed(text) {
			name := key[0].Attribute
			keys.add(customerKey{policy: p, key: map[string]string{name: q.labelOf(name, cmp.Or(key[0].Spell(text), text))}, guess: true})
		}
	}
	return c
}

// recordLabels returns the tier and the labels of a record as pages show them.
func (q *request) recordLabels(r *records.Client) map[string]string {
	labels := map[string]string{}
	for name, value := range r.Labels {
		labels[name] = q.labelOf(name, value)
	}
	if r.Tier != "" {
		labels["tier"] = r.Tier
	}
	return labels
}

// findRecords finds the clients that have a text as their id or as a label. It returns the text and their ids.
func (c *customer) findRecords(keys *keyCollector, text string) (values []string) {
	q, snapshot := keys.q, keys.q.cfg.Policies()
	values = []string{text}
	for _, domain := range keys.domains(func(p *policy.CompiledPolicy) bool { return q.cfg.Records().HasClients(p.Domain) }) {
		attribute := snapshot.ClientAttribute(domain)
		id := keys.value(domain, attribute, text)
		for r := range q.cfg.Records().Clients(domain) {
			if r.ID != id && !slices.Contains(slices.Collect(maps.Values(r.Labels)), text) || r.Expired(q.cfg.Clock.Now()) {
				continue
			}
			if len(c.Records) == maxCustomerRecords {
				q.notice(fmt.Sprintf("Only the first %d records with this value are shown. Search for one client to see others.", maxCustomerRecords))
				return values
			}
			key := map[string]string{attribute: q.labelOf(attribute, r.ID)}
			record := customerRecord{Domain: domain, ID: key, Labels: q.recordLabels(r)}
			if r.AccessUntil == nil || r.AccessUntil.After(q.Now()) {
				record.Access = r.Access
			}
			c.Records, values = append(c.Records, record), append(values, r.ID)
			var choice policy.Choice
			snapshot.Choose(q.cfg.Limiter.Facts(), domain, []policy.Attribute{{Key: attribute, Value: r.ID}}, &choice)
			for _, w := range choice.Winners {
				keys.add(customerKey{policy: keys.policy(w.Policy.Domain, w.Policy.Name), key: key})
			}
		}
	}
	return values
}

func (c *customer) findHistories(ctx context.Context, keys *keyCollector, values []string) {
	const day = 24 * time.Hour
	q, byID := keys.q, map[string]*customerHistory{}
	first := q.Now().UTC().Truncate(day).Add(-(historyDays - 1) * day)
	period := first.Format(time.DateOnly) + ".." + first.Add(historyDays*day).Format(time.DateOnly) // a zone may be a day ahead
	var questions []*weirv1.GetLedgerRequest
	for _, domain := range keys.domains(metered) {
		for _, value := range slices.Compact(slices.Sorted(slices.Values(values))) {
			questions = append(questions, &weirv1.GetLedgerRequest{Domain: domain, Key: value, Period: period})
		}
	}
	for _, in := range questions {
		for _, row := range ledger.Sum(&weirv1.GetLedgerResponse{Rows: slices.Collect(ledgerRows(ctx, q, in))}) {
			keys.addRow(in.GetDomain(), row)
			id := row.GetId() + row.GetUnit()
			h := byID[id]
			if h == nil && len(byID) == maxCustomerCharts {
				q.notice(fmt.Sprintf("Only %d limits have a chart. The command weir usage --customer shows the history of all.", maxCustomerCharts))
				continue
			}
			if h == nil {
				h = &customerHistory{LedgerRow: row, days: make([]float64, historyDays, historyDays+1)}
				byID[id], c.Histories = h, append(c.Histories, h)
			}
			at, _ := time.Parse(time.DateOnly, row.GetPeriod()) // the zero time is before the first day
			if i := int(at.Sub(first) / day); i >= 0 && i <= historyDays {
				h.days = h.days[:max(len(h.days), i+1)]
				h.days[i] = float64(max(row.GetUsed(), 0))
			}
			if row.GetMark() != "" && !slices.Contains(h.Inexact, row.GetPeriod()) {
				h.Inexact = append(h.Inexact, row.GetPeriod())
			}
		}
	}
	for _, h := range c.Histories {
		h.Chart = chart.New(chart.Spec{
			Title: "Daily use of " + h.GetPolicy() + "/" + h.GetLimitName(), Start: first, Step: day, Format: chart.Short,
			Series: []chart.Series{{Name: h.GetUnit(), Class: "allowed", Filled: true, Values: h.days}},
		})
	}
	slices.SortFunc(c.Histories, func(a, b *customerHistory) int { return cmp.Compare(a.Chart.Title, b.Chart.Title) })
}

// findViolations asks for a value under every attribute, and for the ids of records under their own.
func (c *customer) findViolations(ctx context.Context, keys *keyCollector, text string) {
	q, filters := keys.q, map[string]bool{}
	for _, name := range q.cfg.Watch.Attributes() {
		filters[name+":"+text] = true
	}
	for _, p := range keys.policies {
		for _, part := range p.Spec().Key {
			filters[part.Attribute+":"+text] = true
		}
	}
	for _, r := range c.Records {
		for name, id := range r.ID {
			filters[name+":"+id] = true
		}
	}
	if len(filters) > maxViolationLists {
		q.notice("Violations were searched only by some attributes. Choose a domain to see others.")
	}
	lists := make([]*weirv1.ListViolationsResponse, min(len(filters), maxViolationLists))
	var questions []func() error
	for i, filter := range slices.Sorted(maps.Keys(filters))[:len(lists)] {
		in := &weirv1.ListViolationsRequest{Domain: q.Query.Get("domain"), Attribute: filter, Limit: keyViolations}
		questions = append(questions, into(ctx, &lists[i], q.cfg.Watch.ListViolations, in))
	}
	q.together(questions...)
	byID := map[string]*weirv1.Violation{}
	for _, list := range lists {
		q.missing(list.GetMissing())
		for _, v := range list.GetViolations() {
			byID[v.GetId()] = v
			keys.add(customerKey{policy: keys.policy(v.GetDomain(), v.GetPolicy()), key: v.GetKey()})
		}
	}
	newestFirst := func(a, b *weirv1.Violation) int { return b.GetSince().AsTime().Compare(a.GetSince().AsTime()) }
	c.Violations = slices.SortedFunc(maps.Values(byID), newestFirst)[:min(len(byID), keyViolations)]
}

// hideSecret names the customer by the hash of its value if one of its keys shows that.
func (c *customer) hideSecret(q *request, limits []*customerLimit) {
	for _, l := range limits {
		for name, shown := range l.Key {
			if q.labelOf(name, c.Name) == shown {
				c.Name = shown
			}
		}
	}
}
