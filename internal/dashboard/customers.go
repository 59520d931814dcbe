package dashboard

import (
	"cmp"
	"context"
	"math"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/minheap"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const customersPath = Path + "customers"

func customerPages() []*page {
	one := func(method string, load func(context.Context, *request) (any, error)) *page {
		return &page{pattern: method + " " + customersPath, title: "Customers", section: "Customers", call: "GET /v1/ledger", template: "customers", load: load}
	}
	change := one("POST", postChange)
	change.pattern, change.call = change.pattern+"/change", changeClientCall
	list, create := one("GET", loadCustomerList), one("POST", postCustomer)
	for _, p := range []*page{list, create} {
		p.pattern, p.title, p.template = p.pattern+"/list", "All customers", "customer_list"
	}
	create.call = changeClientCall
	return []*page{one("GET", loadCustomers), one("POST", postSearch), change, list, create}
}

type customersView struct {
	suggestions
	customer // is empty without a search
	Limits   []*customerLimit
	Unknown  int // limits that the list of the fullest ones cannot rank, because their usage is unknown
	// Unranked is set if that list has only the keys of the last hour, because there are many customers.
	Unranked bool

	Problem string // why a form has failed
	// Unconfirmed is a grant or a withdrawal that waits for the user's confirmation.
	Unconfirmed *confirmation
	// Typed is the part of a name that was searched for. Any other search may be a secret, and is not shown again.
	Typed string
}

func validSearch(text string) error {
	if len(text) > bounds.MaxValue || !utf8.ValidString(text) {
		return watch.Invalid("value", "a value is UTF-8 of at most %d bytes", bounds.MaxValue)
	}
	return nil
}

func postSearch(_ context.Context, q *request) (any, error) {
	form := q.form
	text, sealed := strings.TrimSpace(form.Get("value")), ""
	err := validSearch(text)
	if err == nil && text != "" {
		sealed, err = q.sealSearch(withoutAttribute(q, text))
	}
	path := customersPath
	if form.Has("list") {
		path = customerListPath
	}
	if err == nil {
		q.redirect(address(path, url.Values{}, []string{searchParameter, sealed, "domain", strings.TrimSpace(form.Get("domain")), "by", form.Get("list")}))
	}
	return nil, err
}

// withoutAttribute returns the value of a text that was copied from a page as NAME=VALUE, and any other text as it is.
func withoutAttribute(q *request, text string) string {
	name, value, _ := strings.Cut(text, "=")
	for _, p := range q.cfg.Policies().Policies {
		for _, part := range p.Spec().Key {
			if part.Attribute == name && value != "" {
				return value
			}
		}
	}
	return text
}

func loadCustomers(ctx context.Context, q *request) (any, error) { return viewCustomers(ctx, q) }

func viewCustomers(ctx context.Context, q *request) (*customersView, error) {
	text, err := q.searched()
	text = cmp.Or(text, q.Query.Get("value"))
	if err := cmp.Or(err, validSearch(text)); err != nil {
		return nil, err
	}
	keys, err := newKeyCollector(ctx, q, q.Query.Get("domain"))
	if err != nil {
		return nil, err
	}
	v := &customersView{suggestions: suggest(ctx, q)}
	if text != "" {
		v.customer = findCustomer(ctx, keys, text)
		v.Limits = keys.limits(ctx)
		v.addClients(keys, v.Limits)
		if slices.ContainsFunc(v.Choices, func(a *account) bool { return beginsWord(a.Name, text) }) {
			v.Typed = text
		}
		if len(v.Accounts) > 0 {
			q.Title = printable.Text(v.Name)
		}
		return v, nil
	}
	most := maxRanked
	if q.Query.Get("rank") == "all" {
		most = math.MaxInt
	}
	ranked := addRanked(ctx, keys, most)
	v.Unranked = !ranked
	keys.addTop(ctx, watch.Hour, usualRanks, func(map[string]string) bool { return true })
	v.Limits = slices.DeleteFunc(keys.limits(ctx), func(l *customerLimit) bool {
		if !l.Known {
			v.Unknown++
		}
		return l.LimitStatus == nil || (l.Known && l.Used == 0) || l.Former
	})
	v.Limits = v.Limits[:min(len(v.Limits), usualRanks)]
	return v, nil
}

// maxRanked is how many records, and how many rows of the ledger, the page of customers ranks unless it is asked for all.
const maxRanked = 5000

// addRanked notes the keys that have used the most. It reports false if there are more records or rows than it may read.
func addRanked(ctx context.Context, keys *keyCollector, most int) (whole bool) {
	listed, records := keys.domains(hasListedLimit), 0
	for _, domain := range listed {
		for range keys.q.clients(domain).All {
			records++
			if records > most {
				return false
			}
		}
	}
	for _, domain := range listed {
		addFullest(ctx, keys, domain)
	}
	for _, domain := range keys.domains(metered) {
		most -= addHeaviest(ctx, keys, domain, most)
		if most < 0 {
			return false
		}
	}
	return true
}

// addHeaviest notes the keys that have used the most of each metered limit in this month, and returns how many rows it has
// read. It stops, and notes nothing, if there are more than most.
func addHeaviest(ctx context.Context, keys *keyCollector, domain string, most int) (read int) {
	heaviest := map[[2]string]*minheap.Heap[*weirv1.LedgerRow]{}
	for row := range ledgerRows(ctx, keys.q, &weirv1.GetLedgerRequest{Domain: domain, Period: keys.q.Now().UTC().Format("2006-01")}) {
		read++
		if read > most {
			return read
		}
		limit := [2]string{row.GetPolicy(), row.GetLimitName()}
		if heaviest[limit] == nil {
			heaviest[limit] = &minheap.Heap[*weirv1.LedgerRow]{Less: func(a, b **weirv1.LedgerRow) bool { return (*a).GetUsed() < (*b).GetUsed() }}
		}
		if heaviest[limit].Push(row); heaviest[limit].Len() > usualRanks {
			heaviest[limit].Pop()
		}
	}
	for _, rows := range heaviest {
		for rows.Len() > 0 {
			keys.addRow(domain, rows.Pop())
		}
	}
	return read
}
