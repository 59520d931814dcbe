package dashboard

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/keyusage"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/directory"
)

const customerListPath = customersPath + "/list"

// A listedCustomer is a client with a record, as the list shows it.
type listedCustomer struct {
	record *records.Client
	Name   string
	// Quota is the fullest quota of the client's plan, and Balance is its first prepaid balance.
	Quota, Balance listedLimit
	// Unknown is set if the owner of one of its keys did not answer or gave a degraded answer, or if the record has only
	// the hash of its id.
	Unknown bool
	// Account is set in the rows that the page shows.
	Account *account
}

// A listedLimit is what a client has of one limit. Its Policy is nil if the client has no such limit.
type listedLimit struct {
	Policy     *policy.CompiledPolicy
	Unit       string
	Used, Most int64
	// Unknown is set if the client's usage is not known. Used is 0 then.
	Unknown bool
}

func (l listedLimit) share() float64 {
	switch {
	case l.Unknown:
		return -2
	case l.Policy == nil:
		return -1
	case l.Most == 0:
		return float64(1 + min(l.Used, 1))
	}
	return float64(l.Used) / float64(l.Most)
}

// Left returns what the client can still use. It is negative in debt.
func (l listedLimit) Left() int64 { return l.Most - l.Used }

// Debt returns what the client has used beyond Most.
func (l listedLimit) Debt() int64 { return max(-l.Left(), 0) }

// Parts returns Used and Most for a bar and a percentage.
func (l listedLimit) Parts() [2]uint64 { return [2]uint64{uint64(l.Used), uint64(l.Most)} }

// A customerOrder is one way to sort the list. Customers that it finds equal stay in the order of their names.
type customerOrder struct {
	// byCounts is set if the order needs the counts of all customers.
	byCounts bool
	compare  func(a, b *listedCustomer) int
}

var customerOrders = map[string]customerOrder{
	"name": {false, func(*listedCustomer, *listedCustomer) int { return 0 }},
	"tier": {false, func(a, b *listedCustomer) int { return cmp.Compare(a.record.Tier, b.record.Tier) }},
	"used": {true, func(a, b *listedCustomer) int { return cmp.Compare(b.Quota.share(), a.Quota.share()) }},
	"left": {true, func(a, b *listedCustomer) int { return cmp.Compare(a.balanceOrMost(), b.balanceOrMost()) }},
}

// balanceOrMost sorts the customers without a balance after those with one, and unknown balances last.
func (c *listedCustomer) balanceOrMost() int64 {
	if c.Balance.Unknown {
		return math.MaxInt64
	}
	if c.Balance.Policy == nil {
		return math.MaxInt64 - 1
	}
	return c.Balance.Left()
}

type customerListView struct {
	// Domains are those with a policy that counts each client.
	Domains    []string
	Domain, By string
	// Searched is set if the list has only the customers that a search has found.
	Searched bool
	Rows     []*listedCustomer
	Pages    pager
	// New is the form that creates a customer, and Problem says why that has failed.
	New     accountForms
	Problem string
	// Typed is the search, unless it may be a secret.
	Typed string
}

func loadCustomerList(ctx context.Context, q *request) (any, error) { return viewCustomerList(ctx, q) }

func viewCustomerList(ctx context.Context, q *request) (*customerListView, error) {
	keys, err := newKeyCollector(ctx, q, "")
	text, unopened := q.searched()
	_, refused := watch.Domains(ctx, q.Query.Get("domain"))
	if err := cmp.Or(err, unopened, refused); err != nil {
		return nil, err
	}
	v := &customerListView{Domain: q.Query.Get("domain"), By: cmp.Or(q.Query.Get("by"), "name"), Searched: text != ""}
	v.Domains = keys.domains(func(p *policy.CompiledPolicy) bool { return p.OfOneClient() && p.Domain != document.Global })
	order, known := customerOrders[v.By]
	if !known {
		return nil, watch.Invalid("by", "%.32q is not name, tier, used or left", v.By)
	}
	if v.Domain == "" {
		v.Domain = usualDomain(q, v.Domains)
	}
	if v.Domain == "" {
		return v, nil
	}
	all := listCustomers(q.clients(v.Domain), text, q.Date().UnixNano())
	if named := q.clients(v.Domain).Find(text); len(all) > 0 && (named == nil || q.clients(v.Domain).ShowID(named.ID) == text) {
		v.Typed = text
	}
	if order.byCounts {
		countCustomers(ctx, keys, v.Domain, all)
	}
	slices.SortFunc(all, func(a, b *listedCustomer) int {
		if first := order.compare(a, b); first != 0 {
			return first
		}
		return cmp.Or(compareNames(a.Name, b.Name), strings.Compare(a.record.ID, b.record.ID))
	})
	v.Rows, v.Pages = pageOf(q, all)
	if !order.byCounts {
		countCustomers(ctx, keys, v.Domain, v.Rows)
	}
	for _, row := range v.Rows {
		row.Account = accountOf(q, v.Domain, row.record.ID)
	}
	v.New = accountForms{account: &account{Domain: v.Domain, Attribute: q.clients(v.Domain).Attribute}, May: q.MayIn(changeClientCall, v.Domain)}
	v.New.Tiers = tiersOf(q, v.Domain)
	return v, nil
}

// usualDomain returns the first of some domains that has records, or else the first of all. It is "" if there is none.
func usualDomain(q *request, domains []string) string {
	if len(domains) == 0 {
		return ""
	}
	return domains[max(slices.IndexFunc(domains, q.cfg.Records().HasClients), 0)]
}

// compareNames orders names whatever the case of their ASCII letters, and allocates nothing.
func compareNames(a, b string) int {
	const caseBit = 'a' - 'A'
	for i := range min(len(a), len(b)) {
		if x, y := a[i]|caseBit, b[i]|caseBit; x != y {
			return cmp.Compare(x, y)
		}
	}
	return cmp.Compare(len(a), len(b))
}

// listCustomers returns the clients that have a text as their id, or in what pages show of their ids, tiers and labels.
func listCustomers(clients *directory.Clients, text string, now int64) (all []*listedCustomer) {
	named, part := clients.Find(text), strings.ToLower(text)
	has := func(shown string) bool { return strings.Contains(strings.ToLower(shown), part) }
	matches := func(r *records.Client) bool {
		if text == "" || r == named || has(clients.ShowID(r.ID)) {
			return true
		}
		for _, value := range clients.Labels(r) {
			if has(value) {
				return true
			}
		}
		return false
	}
	for _, r := range clients.Select([]string{clients.Domain}, matches) {
		all = append(all, &listedCustomer{record: r.InForce(now), Name: clients.Name(r)})
	}
	return all
}

// hasListedLimit reports whether a policy enforces a quota or a balance whose key is the client alone.
func hasListedLimit(p *policy.CompiledPolicy) bool {
	isQuota := func(l policy.CompiledLimit) bool { return bucket.IsQuota(&l.Rule.Limit) }
	return p.OfOneClient() && len(p.Spec().Key) == 1 && p.Mode == document.Enforce && slices.ContainsFunc(p.Limits, isQuota)
}

// countCustomers asks the owners what some customers have used of the quotas and balances of their plans.
func countCustomers(ctx context.Context, keys *keyCollector, domain string, all []*listedCustomer) {
	policies := slices.DeleteFunc(slices.Clone(keys.policies), func(p *policy.CompiledPolicy) bool {
		return p.Domain != domain || !hasListedLimit(p)
	})
	var asked []limiter.ClientKey
	var of []*listedCustomer
	own, snapshot, facts := plan{tracked: true}, keys.q.cfg.Policies(), keys.q.cfg.Limiter.Facts()
	for _, c := range all {
		if records.IsHash(c.record.ID) { // the key of its buckets is the id itself
			c.Unknown = true
			continue
		}
		own.load(snapshot, facts, c.record)
		for _, p := range policies {
			if !own.excludes(p) {
				asked, of = append(asked, limiter.ClientKey{Policy: p.Name, Client: c.record.ID}), append(of, c)
			}
		}
	}
	answered := make([]bool, len(asked))
	keys.q.optional(keys.q.cfg.Limiter.InspectClients(ctx, domain, asked, func(i int, limits []limiter.LimitStatus) {
		answered[i] = true
		of[i].add(limits)
	}))
	for i, c := range of {
		c.Unknown = c.Unknown || !answered[i]
	}
}

// add takes the fullest quota and the first balance of some limits. If the usage of one quota is unknown, it takes that
// quota, because it may be the fullest.
func (c *listedCustomer) add(limits []limiter.LimitStatus) {
	for i := range limits {
		s := &limits[i]
		most, numbers := s.Status.Limit, &s.Limit.Rule.Limit
		used, known := keyusage.Of(most, s.Remaining, s.Debt, s.Degraded != 0)
		l := listedLimit{Policy: s.Policy, Unit: s.Limit.Cost.Attribute, Used: used, Most: most, Unknown: !known}
		c.Unknown = c.Unknown || l.Unknown
		mayBeFullest := !c.Quota.Unknown && (l.Unknown || l.share() > c.Quota.share())
		switch {
		case numbers.IsBalance() && c.Balance.Policy == nil:
			c.Balance = l
		case !numbers.IsBalance() && bucket.IsQuota(numbers) && mayBeFullest:
			c.Quota = l
		}
	}
}

// addFullest notes the keys of the clients with a record that have used the largest share of a quota or a balance.
// Clients whose usage is unknown fill the places that are left.
func addFullest(ctx context.Context, keys *keyCollector, domain string) {
	clients := keys.q.clients(domain)
	all := listCustomers(clients, "", keys.q.Date().UnixNano())
	countCustomers(ctx, keys, domain, all)
	fullest := func(c *listedCustomer) listedLimit {
		if c.Balance.Used > 0 && c.Balance.share() > c.Quota.share() {
			return c.Balance
		}
		if c.Balance.Unknown && c.Quota.Used == 0 {
			return c.Balance
		}
		return c.Quota
	}
	all = slices.DeleteFunc(all, func(c *listedCustomer) bool { return fullest(c).Used == 0 && !fullest(c).Unknown })
	slices.SortFunc(all, func(a, b *listedCustomer) int { return cmp.Compare(fullest(b).share(), fullest(a).share()) })
	for _, c := range all[:min(len(all), usualRanks)] {
		keys.add(customerKey{policy: fullest(c).Policy, key: map[string]string{clients.Attribute: clients.ShowID(c.record.ID)}})
	}
}
