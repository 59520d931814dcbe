package ledger

import (
	"cmp"
	"slices"

	"github.com/weir-io/weir/bucket"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// hitsUnit is the unit of a limit that has no other.
const hitsUnit = "hits"

// rowsOf returns the rows that a query wants of the entries of one bucket, which are in the order of their periods.
func (q *query) rowsOf(entries []bucket.LedgerEntry, losses []bucket.Loss) []*weirv1.LedgerRow {
	if q.total {
		return q.totalRows(entries, losses)
	}
	slices.SortStableFunc(entries, func(a, b bucket.LedgerEntry) int {
		return cmp.Or(cmp.Compare(a.Period, b.Period), cmp.Compare(a.NamedAt, b.NamedAt))
	})
	return q.merge(entries, losses, func(*weirv1.LedgerRow) {})
}

// merge returns the rows that a query wants of some entries, each completed by finish. The
// entries of one period and unit make one row, so a renamed policy has one, under its present name or else its latest.
// Figures of different units are never added. If an entry has no name, all rows of its period say so, since any of them may
// lack its hits. A bill keeps the name that the policy had last in the period.
func (q *query) merge(entries []bucket.LedgerEntry, losses []bucket.Loss, finish func(*weirv1.LedgerRow)) (rows []*weirv1.LedgerRow) {
	var wanted []bool // of each row
	for i := range entries {
		e := &entries[i]
		n := parseName(e.Name)
		row := q.row(e, &n, losses)
		p := q.policies.of(&n)
		ofPolicy := q.policy == "" || n.Policy == q.policy || p != nil && q.policies.sameCount(p, q.policy)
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
		if p != nil && !q.billed && rows[at].GetPolicy() == p.Spec().CountName() {
			row, rows[at] = rows[at], row
		}
		addRow(row, rows[at])
		rows[at], wanted[at] = row, wanted[at] || ofPolicy
	}
	var selected []*weirv1.LedgerRow
	for i, row := range rows {
		finish(row)
		if wanted[i] && q.customer.has(row) {
			selected = append(selected, row)
		}
	}
	return selected
}

// addRow adds the figures and the marks of a row to another one.
func addRow(sum, row *weirv1.LedgerRow) {
	sum.Used, sum.Denied, sum.Unsettled = sum.GetUsed()+row.GetUsed(), sum.GetDenied()+row.GetDenied(), sum.GetUnsettled()+row.GetUnsettled()
	sum.Keyed = sum.GetKeyed() || row.GetKeyed()
	sum.Losses = joinLosses(sum.GetLosses(), row.GetLosses()...)
	mark(sum, row.GetMarks()...)
	if sum.GetBilled() != nil {
		addBilled(sum.GetBilled(), row.GetBilled())
	}
}

// addBilled adds what a bill knows of a part of a row, which may be nil. The sum has closed when all its parts have.
func addBilled(sum, part *weirv1.BilledPeriod) {
	sum.Adjusted, sum.Earlier = sum.GetAdjusted()+part.GetAdjusted(), sum.GetEarlier() && part.GetEarlier()
	if sum.GetClosedAt() == "" || part.GetClosedAt() == "" {
		sum.ClosedAt = ""
	} else {
		sum.ClosedAt = max(sum.GetClosedAt(), part.GetClosedAt())
	}
	compare := func(a, b *weirv1.TierDays) int {
		return cmp.Or(cmp.Compare(a.GetFrom(), b.GetFrom()), cmp.Compare(a.GetTo(), b.GetTo()), cmp.Compare(a.GetTier(), b.GetTier()))
	}
	for _, days := range part.GetTiers() {
		if !slices.ContainsFunc(sum.GetTiers(), func(had *weirv1.TierDays) bool { return compare(had, days) == 0 }) {
			sum.Tiers = append(sum.Tiers, days)
			slices.SortStableFunc(sum.Tiers, compare)
		}
	}
}

func (q *query) row(e *bucket.LedgerEntry, n *name, losses []bucket.Loss) *weirv1.LedgerRow {
	row := &weirv1.LedgerRow{
		Period: q.text(e.Period), Policy: n.Policy, LimitName: n.Limit, Key: n.key, Client: n.client,
		Used: e.Used, Unit: cmp.Or(n.Unit, hitsUnit), Denied: uint64(max(e.Denied, 0)), Unsettled: e.Unsettled, Id: idOf(e.Bucket),
		Global: n.suffix != "", Superseded: n.suffix != q.policies.suffix(n), ClientId: n.key[q.clientAttribute(n)],
		Keyed: e.Keyed,
	}
	if c := q.clients.Find(row.GetClientId()); c != nil {
		row.Client = q.clients.Labels(c)
	}
	if e.Name == "" {
		row.Unit = ""
	}
	q.markLosses(row, losses, e.Period, e.Period, q.zone(n.Zone), func(int32) bool { return e.Lost })
	if e.Lost {
		mark(row, Lost)
	}
	if e.Degraded {
		mark(row, Degraded)
	}
	return row
}
