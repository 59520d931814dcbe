package ledger

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/rowname"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Named returns the records, present or former, of the clients that a value of an attribute names in some domains, or
// with nil in all.
func (l *Ledger) Named(domains []string, attribute, value string) (named []*records.Client) {
	snapshot, table := l.cfg.Policies(), l.cfg.Records()
	if domains == nil {
		domains = l.cfg.Domains()
	}
	for _, domain := range domains {
		clients := l.cfg.Customers.Of(snapshot, table, domain, l.cfg.Clock.Now())
		namesClients := attribute == clients.Attribute || slices.Contains(l.cfg.Calendars(domain).Attributes, attribute)
		if !namesClients {
			continue
		}
		if record := clients.By(attribute).Known(value); record != nil {
			named = append(named, record)
		}
	}
	return named
}

// linksOf returns, by the ids of domains, the links of the clients that a value names and that have a calendar of their
// own. Without its link, the days of a forgotten key would be divided into other periods, and billed again.
func (l *Ledger) linksOf(domains []string, attribute, value string) map[uint64]string {
	links := map[uint64]string{}
	for _, record := range l.Named(domains, attribute, value) {
		if record.Month != (terms.Month{}) || record.History().ChangesCalendar() {
			clients := l.cfg.Customers.Of(l.cfg.Policies(), nil, record.Domain, 0)
			links[bucket.DomainID(record.Domain)] = clients.Link(record)
		}
	}
	return links
}

// forgotten reports whether the key of a row was erased from its name. A policy without a key has one row, which has none either.
func (q *query) forgotten(n *name, row *weirv1.LedgerRow) bool {
	p := q.policies.of(n)
	keyless := p != nil && len(p.Spec().Key) == 0
	return row.GetPolicy() != "" && len(row.GetKey()) == 0 && !keyless
}

// appendLink appends a link to the head of a name, unless it is empty.
func appendLink(b []byte, link string) []byte {
	if link == "" {
		return b
	}
	return rowname.AppendText(rowname.AppendText(b, linkTag), link)
}
