package ledger

import (
	"cmp"
	"slices"
	"sync"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// rowsOf returns the rows that a query wants of the entries of one bucket, which are in the order of their periods. The
// entries of one period and unit make one row, so a renamed policy has one, under its present name. Figures of different
// units are never added. If an entry has no name, all rows of its period say so, since any of them may lack its hits.
func (q *query) rowsOf(entries []bucket.LedgerEntry, losses []bucket.Loss) (rows []*weirv1.LedgerRow) {
	var wanted []bool // of each row
	for i := range entries {
		e := &entries[i]
		n := parseName(e.Name)
		row := q.row(e, &n, losses)
		p := q.policies.of(&n)
		ofPolicy := q.policy == "" || n.Policy == q.policy || p != nil && p.Name == q.policy
		if slices.ContainsFunc(entries, func(o bucket.LedgerEntry) bool { return o.Name == "" && o.Period == e.Period }) {
			mark(row, Unnamed)
		}
		at := slices.IndexFunc(rows, func(r *weirv1.LedgerRow) bool {
			return r.GetPeriod() == row.GetPeriod() && r.GetUnit() == row.GetUnit()
		})
		if at < 0 {
			rows, wanted = append(rows, row), append(wanted, ofPolicy)
			continue
		}
		if p != nil && rows[at].GetPolicy() == p.Name {
			row, rows[at] = rows[at], row
		}
		addRow(row, rows[at])
		rows[at], wanted[at] = row, wanted[at] || ofPolicy
	}
	var selected []*weirv1.LedgerRow
	for i, row := range rows {
		if wanted[i] && q.customer.has(row) {
			selected = append(selected, row)
		}
	}
	return selected
}

// addRow adds the figures and the marks of a row to another one.
func addRow(sum, row *weirv1.LedgerRow) {
	sum.Used, sum.Denied, sum.Unsettled = sum.GetUsed()+row.GetUsed(), sum.GetDenied()+row.GetDenied(), sum.GetUnsettled()+row.GetUnsettled()
	mark(sum, Marks(row)...)
}

func (q *query) row(e *bucket.LedgerEntry, n *name, losses []bucket.Loss) *weirv1.LedgerRow {
	row := &weirv1.LedgerRow{
		Period: q.text(e.Period), Policy: n.Policy, LimitName: n.Limit, Key: n.key, Client: n.client,
		Used: e.Used, Unit: cmp.Or(n.Unit, "hits"), Denied: uint64(max(e.Denied, 0)), Unsettled: e.Unsettled, Id: idOf(e.Bucket),
		Global: n.suffix != "", Superseded: n.suffix != q.policies.suffix(n),
	}
	if c := q.clients.find(n.key[q.clients.attribute]); c != nil {
		row.Client = q.clients.labels(c)
	}
	if e.Name == "" {
		row.Unit = ""
	}
	zone := q.zone(n.Zone)
	if e.Lost || slices.ContainsFunc(losses, func(l bucket.Loss) bool { return q.lacks(l, e.Period, zone) }) {
		mark(row, Lost)
	}
	if e.Degraded {
		mark(row, Degraded)
	}
	return row
}

// clients finds the present records of one domain's clients by the labels of their ids.
type clients struct {
	ledger *Ledger
	table  *records.Table
	domain string
	// attribute names the clients of the domain.
	attribute string
	now       int64
}

// find returns the record of the client whose id has a label, or nil.
func (c *clients) find(shown string) *records.Client {
	if shown == "" {
		return nil
	}
	id := shown
	if label.Hashed(shown) {
		id = cmp.Or(c.ledger.hashedIDs.of(c)[shown], shown)
	}
	if record := c.table.GetClient(c.domain, id); record != nil && !record.Expired(c.now) {
		return record
	}
	return nil
}

// show returns the label of an attribute's value.
func (c *clients) show(attribute, value string) string {
	return c.ledger.cfg.Namer.Value(c.ledger.cfg.Policies(), attribute, value)
}

// labels returns the tier and the labels of a record as rows show them.
func (c *clients) labels(record *records.Client) map[string]string {
	shown := make(map[string]string, len(record.Labels)+1)
	if record.Tier != "" {
		shown[tier] = c.show(tier, record.Tier)
	}
	for name, value := range record.Labels {
		shown[name] = c.show(name, value)
	}
	return shown
}

// hashedIDs remembers the ids of one domain's clients by their hashes, for the pages of an export.
type hashedIDs struct {
	mu sync.Mutex
	// table, domain and attribute say for what byLabel was made.
	table             *records.Table
	domain, attribute string
	byLabel           map[string]string
}

// of returns the ids of the clients whose labels are hashes. The caller must not change the map.
func (h *hashedIDs) of(c *clients) map[string]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.table == c.table && h.domain == c.domain && h.attribute == c.attribute {
		return h.byLabel
	}
	h.table, h.domain, h.attribute, h.byLabel = c.table, c.domain, c.attribute, map[string]string{}
	for record := range c.table.Clients(c.domain) {
		if shown := c.show(c.attribute, record.ID); shown != record.ID {
			h.byLabel[shown] = record.ID
		}
	}
	return h.byLabel
}
