package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/dashboard/chart"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of a customer's page.
const (
	maxCustomerRecords = 10
	maxChoices         = 50
	maxCustomerCharts  = 6
	maxViolationLists  = 48 // each asks all members for one attribute and value
	historyDays        = 29 // which makes one row of a chart's table a day, and one tick a week
)

// A customer is what is known of a value, besides its limits.
type customer struct {
	Name       string // the customer's, or the value, or its hash if it is secret
	Accounts   []*account
	Choices    []*account // of other customers whom the value may mean
	Histories  []*customerHistory
	Violations []*weirv1.Violation
}

// A customerHistory is the metered usage of one key and limit.
type customerHistory struct {
	*weirv1.LedgerRow // the first one
	Chart             *chart.Chart
	Inexact           []string // days
	days              []float64
	former            bool
}

// findCustomer looks for a value in records, the ledger, violations and top keys, and notes the keys that have it.
func findCustomer(ctx context.Context, keys *keyCollector, text string) customer {
	q, c := keys.q, customer{Name: text}
	values := c.findRecords(keys, text)
	c.findHistories(ctx, keys, text)
	c.findViolations(ctx, keys, text)
	keys.addTop(ctx, watch.Day, mostRanks, func(key map[string]string) bool {
		for name, shown := range key {
			if slices.ContainsFunc(values, func(v string) bool { return q.standsFor(name, v, shown) }) {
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

// findRecords finds the clients of the customer that a text means or begins to name. It returns the text and their ids.
func (c *customer) findRecords(keys *keyCollector, text string) (values []string) {
	q, clients := keys.q, keys.q.clients("")
	found := clients.Search(keys.visible, text)
	similar := clients.Select(keys.visible, func(r *records.Client) bool { return beginsWord(clients.Name(r), text) })
	if found == nil {
		found = similar
	}
	if clients.Several(found) {
		found, similar = nil, found
	}
	for _, r := range similar {
		if len(c.Choices) == maxChoices {
			q.notice(fmt.Sprintf("Only %d customers are listed. Type more of the name to see others.", maxChoices))
		} else if found == nil || clients.Name(r) != clients.Name(found[0]) {
			c.Choices = append(c.Choices, accountOf(q, r.Domain, r.ID))
		}
	}
	slices.SortStableFunc(c.Choices, func(a, b *account) int { return cmp.Compare(a.Name, b.Name) })
	if len(found) > maxCustomerRecords {
		q.notice(fmt.Sprintf("Only %d of this customer's records are shown. Search for a client's id to see another.", maxCustomerRecords))
	}
	values = []string{text}
	for _, r := range found[:min(len(found), maxCustomerRecords)] {
		a := accountOf(q, r.Domain, r.ID)
		c.Name, c.Accounts, values = a.Name, append(c.Accounts, a), append(values, r.ID)
		for _, w := range a.choice.Winners {
			key := map[string]string{}
			for _, part := range w.Policy.Spec().Key {
				key[part.Attribute] = q.labelOf(part.Attribute, string(a.values.AppendPart(nil, &part)))
			}
			if len(key) > 0 {
				keys.add(customerKey{policy: keys.policy(w.Policy.Domain, w.Policy.Name), key: key})
			}
		}
	}
	return values
}

// beginsWord reports whether a name, or one of its later words, begins with a text in any letter case.
func beginsWord(name, text string) bool {
	return strings.Contains(" "+strings.ToLower(name), " "+strings.ToLower(text))
}

// A keyValue is the label of an attribute in the keys of a domain.
type keyValue struct{ domain, attribute, label string }

// meteredValues returns those that may stand for the text or for the customer's clients in the ledger.
func (c *customer) meteredValues(keys *keyCollector, text string) map[keyValue]bool {
	values := map[keyValue]bool{}
	add := func(domain, attribute, value string) {
		for _, shown := range keys.q.formsOf(attribute, value) {
			values[keyValue{domain, attribute, shown}] = true
		}
	}
	for _, p := range keys.policies {
		if !metered(p) {
			continue
		}
		for _, part := range p.Spec().Key {
			add(p.Domain, part.Attribute, cmp.Or(part.Spell(text), text))
			for _, a := range c.Accounts {
				if value := string(a.values.AppendPart(nil, &part)); a.Domain == p.Domain && value != "" && part.Attribute != reserved.Tier {
					add(p.Domain, part.Attribute, value)
				}
			}
		}
	}
	return values
}

func (c *customer) findHistories(ctx context.Context, keys *keyCollector, text string) {
	const day = 24 * time.Hour
	q, byID := keys.q, map[string]*customerHistory{}
	first := q.Now().UTC().Truncate(day).Add(-(historyDays - 1) * day)
	period := first.Format(time.DateOnly) + ".." + first.Add(historyDays*day).Format(time.DateOnly) // a zone may be a day ahead
	for v := range c.meteredValues(keys, text) {
		rows := slices.Collect(ledgerRows(ctx, q, &weirv1.GetLedgerRequest{Domain: v.domain, Key: v.attribute + "=" + v.label, Period: period}))
		rows = slices.DeleteFunc(rows, func(row *weirv1.LedgerRow) bool { return row.GetKey()[v.attribute] != v.label })
		for _, row := range ledger.Sum(&weirv1.GetLedgerResponse{Rows: rows}) {
			present := keys.addRow(v.domain, row)
			id := row.GetId() + row.GetUnit()
			h := byID[id]
			if h == nil && len(byID) == maxCustomerCharts {
				q.notice(fmt.Sprintf("Only %d limits have a chart. The command weir usage --customer shows the history of all.", maxCustomerCharts))
				continue
			}
			if h == nil {
				h = &customerHistory{LedgerRow: row, former: !present, days: make([]float64, historyDays, historyDays+1)}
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
		spec := chart.Spec{
			Title: "Daily use of " + h.GetPolicy() + "/" + h.GetLimitName(), Start: first, Step: day, Format: chart.Short, Columns: true,
			Series: []chart.Series{{Name: h.GetUnit(), Class: "allowed", Values: h.days}},
		}
		if sign, _ := currencyOf(h.GetUnit()); sign != "" {
			spec.Series[0].Name, spec.Format = "spent", func(v float64) string { return amount(int64(v), h.GetUnit()) }
		}
		if h.former {
			spec.Title, spec.Series[0].Class = "Former use of "+h.GetPolicy()+"/"+h.GetLimitName(), "errors"
		}
		h.Chart = chart.New(spec)
	}
	slices.SortFunc(c.Histories, func(a, b *customerHistory) int {
		return cmp.Or(cmp.Compare(a.Chart.Title, b.Chart.Title), cmp.Compare(a.GetId(), b.GetId()))
	})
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
	if len(filters) > maxViolationLists {
		q.notice("Violations were searched only by some attributes. Choose a domain to see others.")
	}
	var requests []*weirv1.ListViolationsRequest
	for _, filter := range slices.Sorted(maps.Keys(filters))[:min(len(filters), maxViolationLists)] {
		requests = append(requests, &weirv1.ListViolationsRequest{Domain: q.Query.Get("domain"), Attribute: filter, Limit: keyViolations})
	}
	for _, a := range c.Accounts {
		requests = append(requests, &weirv1.ListViolationsRequest{Domain: a.Domain, Customer: a.ID, Limit: keyViolations})
	}
	lists := make([]*weirv1.ListViolationsResponse, len(requests))
	var questions []func() error
	for i, in := range requests {
		questions = append(questions, into(ctx, &lists[i], q.cfg.Watch.ListViolations, in))
	}
	q.together(questions...)
	byID := map[string]*weirv1.Violation{}
	for _, list := range lists {
		for _, v := range list.GetViolations() {
			byID[v.GetId()] = v
			keys.add(customerKey{policy: keys.policy(v.GetDomain(), v.GetPolicy()), key: v.GetKey(), met: true})
		}
	}
	newestFirst := func(a, b *weirv1.Violation) int { return b.GetSince().AsTime().Compare(a.GetSince().AsTime()) }
	c.Violations = slices.SortedFunc(maps.Values(byID), newestFirst)[:min(len(byID), keyViolations)]
}

// addClients looks at the keys that have the value itself. It adds the clients among them that have no record yet, and
// names the customer by the hash of the value if a key shows that.
func (c *customer) addClients(keys *keyCollector, limits []*customerLimit) {
	text, recorded := c.Name, c.Accounts != nil
	for _, l := range limits {
		for name, shown := range l.Key {
			if recorded || !keys.q.standsFor(name, text, shown) {
				continue
			}
			c.Name = shown
			known := slices.ContainsFunc(c.Accounts, func(a *account) bool { return a.Domain == l.Domain })
			a := keys.subjectOf(&customerKey{policy: keys.policy(l.Domain, l.Policy), key: l.Key}).account(keys.q)
			if a != nil && a.Attribute == name && !known {
				c.Accounts = append(c.Accounts, a)
			}
		}
	}
}

// NameOf returns the name of the customer whose id is the value of an attribute, or "".
func (q *request) NameOf(domain, attribute, value string) string {
	return q.clients(domain).NameIn(map[string]string{attribute: value}, nil)
}
