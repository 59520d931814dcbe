package ledger

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of an export for billing.
const (
	// MaxBillingLabels allows for a record's labels and its tier.
	MaxBillingLabels = 17
	maxBillingRows   = 2_000_000
)

// A Bill adds up totals of keys to one row for each account, limit, unit and period.
type Bill struct {
	// Labels are the names of the labels that rows show.
	Labels []string
	// Totals asks the ledger for the rows to add.
	Totals *weirv1.GetLedgerRequest

	domain, account string
	rows            map[billed]*billedRow
	losses          weirv1.GetLedgerResponse
	// nextSince is the time up to which the bill has all closed periods, if it was asked for those since a time.
	nextSince string
	// found has those of Labels and account that some row has.
	found map[string]bool
	// nearAccount is a label that differs from account only in letter case, of a client that lacks account.
	nearAccount string
}

// billed names a row of a bill.
type billed struct{ account, policy, limit, unit, period string }

// id returns what identifies the row in every export of a domain.
func (b billed) id(domain string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []string{domain, b.account, b.policy, b.limit, b.unit, b.period}))
	return hex.EncodeToString(sum[:12])
}

type billedRow struct {
	sum *weirv1.LedgerRow
	// labels has the values of each label.
	labels [][]string
	// oneKey is set if the account can have no other key.
	oneKey bool
	// forgotten is set if the key was erased. The row has no payer then, and may have been billed under its name.
	forgotten bool
	// first and last are the days or months of all its keys.
	first, last string
}

// NewBill returns an empty Bill for a request.
func NewBill(in *weirv1.GetBillingRequest) (*Bill, error) {
	b := &Bill{domain: in.GetDomain(), account: in.GetAccount(), rows: map[billed]*billedRow{}, Totals: &weirv1.GetLedgerRequest{
		Domain: in.GetDomain(), Period: cmp.Or(in.GetPeriod(), Closed), By: Total, Key: in.GetKey(), Policy: in.GetPolicy(), Limit: MaxRows,
		AsBilled: true, WithEarlier: in.GetAccount() != "",
	}}
	b.found = map[string]bool{"tier": true} // it is no mistake that no client has a tier
	if in.GetSince() != "" {
		if b.Totals.GetPeriod() != Closed {
			return nil, watch.Invalid("since", "selects closed periods: leave period out")
		}
		b.Totals.Period = ClosedSince(in.GetSince())
	}
	if b.account != "" && !bounds.IsName(b.account) {
		return nil, watch.Invalid("account", "%.64q is not the name of a label: %s", b.account, bounds.NameRule)
	}
	for name := range strings.FieldsFuncSeq(in.GetLabels(), func(r rune) bool { return r == ',' || r == ' ' }) {
		if !bounds.IsName(name) || len(b.Labels) == MaxBillingLabels {
			return nil, watch.Invalid("labels", "%.64q: name up to %d labels, separated by commas", name, MaxBillingLabels)
		}
		b.Labels = append(b.Labels, name)
	}
	return b, nil
}

// labelOf returns a label of a row's client, or the attribute of that name in its key.
func labelOf(row *weirv1.LedgerRow, name string) string {
	return cmp.Or(row.GetClient()[name], row.GetKey()[reserved.LabelPrefix+name], row.GetKey()[name])
}

// spellingOf returns the name of a row's label. That is name, unless its client has the label only in another letter case,
// as after the import of a spreadsheet with the column Label.Stripe.
func spellingOf(row *weirv1.LedgerRow, name string) string {
	if labelOf(row, name) != "" {
		return name
	}
	spelling := ""
	for label := range row.GetClient() {
		if strings.EqualFold(label, name) {
			spelling = max(spelling, label)
		}
	}
	return cmp.Or(spelling, name)
}

// accountLabelOf returns the label by which a row is added up. Its letter case must match, because the ids of exported
// rows depend on it.
func (b *Bill) accountLabelOf(row *weirv1.LedgerRow) string {
	spelling := spellingOf(row, b.account)
	if spelling != b.account {
		b.nearAccount = spelling
	}
	if labelOf(row, spelling) != "" {
		b.found[b.account] = true
	}
	return labelOf(row, b.account)
}

// Warnings names the labels of the request that may be mistyped.
func (b *Bill) Warnings() (warnings []string) {
	for _, name := range append([]string{b.account}, b.Labels...) {
		if name != "" && !b.found[name] && len(b.rows) > 0 {
			warnings = append(warnings, fmt.Sprintf("no row has the label %s: compare it with the labels of the records", name))
		}
	}
	if b.nearAccount != "" {
		warnings = append(warnings, fmt.Sprintf("some clients have the label %s and not %s, so each of them is an account of its own",
			b.nearAccount, b.account))
	}
	return warnings
}

// WithEstimates returns how many rows include the estimates of reservations that were not settled.
func WithEstimates(rows []*weirv1.BillingRow) (n int) {
	for _, row := range rows {
		if row.GetUnsettled() != 0 {
			n++
		}
	}
	return n
}

// Add adds a page of totals. It reuses the rows.
func (b *Bill) Add(page *weirv1.GetLedgerResponse) error {
	AddLosses(&b.losses, page)
	Continue(b.Totals, page)
	b.nextSince = page.GetClosedUntil()
	for _, row := range page.GetRows() {
		account, oneKey := row.GetClientId(), len(row.GetKey()) == 1
		if b.account != "" {
			account, oneKey = b.accountLabelOf(row), false
		}
		if account == "" { // the pairs tell it apart from an account that has the key's value as its name
			account, oneKey = cmp.Or(printable.Pairs(row.GetKey()), "id="+row.GetId()), true
		}
		at := billed{account, row.GetPolicy(), row.GetLimitName(), row.GetUnit(), cmp.Or(row.GetBilled().GetName(), row.GetPeriod())}
		first, last := ends(row.GetPeriod())
		sum := b.rows[at]
		switch {
		case sum != nil:
			addRow(sum.sum, row)
			sum.first, sum.last = min(sum.first, first), max(sum.last, last)
		case len(b.rows) == maxBillingRows:
			return watch.Invalid("policy", "the export has more than %d rows: export one policy at a time", maxBillingRows)
		default:
			sum = &billedRow{sum: row, labels: make([][]string, len(b.Labels)), oneKey: oneKey, first: first, last: last}
			sum.forgotten = row.GetBilled().GetForgotten()
			b.rows[at] = sum
		}
		for i, name := range b.Labels {
			if value := labelOf(row, spellingOf(row, name)); value != "" && !slices.Contains(sum.labels[i], value) {
				sum.labels[i], b.found[name] = append(sum.labels[i], value), true
			}
		}
		row.Key, row.Client = nil, nil
	}
	return nil
}

// Rows returns the sums. An account of several keys is marked as lost if the ledger may lack a whole key in its period.
func (b *Bill) Rows() *weirv1.Billing {
	out := &weirv1.Billing{Lossy: b.losses.GetLossy(), LossyPeriods: b.losses.GetLossyPeriods(), Losses: b.losses.GetLosses(), NextSince: b.nextSince}
	for _, at := range slices.SortedFunc(maps.Keys(b.rows), compareBilled) {
		sum := b.rows[at].sum
		if sum.GetBilled().GetEarlier() {
			continue
		}
		sum.Period = b.rows[at].first + ".." + b.rows[at].last
		if !b.rows[at].oneKey {
			markIncomplete(sum, &b.losses)
		}
		row := &weirv1.BillingRow{
			Account: at.account, Policy: at.policy, LimitName: at.limit, Unit: at.unit, Labels: map[string]string{},
			Used: sum.GetUsed(), Denied: sum.GetDenied(), Unsettled: sum.GetUnsettled(), Marks: sum.GetMarks(), Losses: sum.GetLosses(),
		}
		row.From, row.To = ends(sum.GetPeriod())
		row.ClosedAt, row.Adjusted, row.Tiers = sum.GetBilled().GetClosedAt(), sum.GetBilled().GetAdjusted(), sum.GetBilled().GetTiers()
		// The parts of all regions would have one id, so a caller that bills each id once would bill only one of them.
		isPart := slices.Contains(row.GetMarks(), Regional)
		if row.GetClosedAt() != "" && !b.rows[at].forgotten && !isPart {
			row.RowId = at.id(b.domain)
		}
		if month, err := time.Parse(monthLayout, row.GetTo()); err == nil {
			row.From, row.To = row.GetFrom()+"-01", month.AddDate(0, 1, -1).Format(dayLayout)
		}
		for i, values := range b.rows[at].labels {
			row.Labels[b.Labels[i]] = strings.Join(slices.Sorted(slices.Values(values)), ",")
		}
		out.Rows = append(out.Rows, row)
	}
	return out
}

func compareBilled(a, b billed) int {
	return cmp.Or(cmp.Compare(a.account, b.account), cmp.Compare(a.policy, b.policy), cmp.Compare(a.limit, b.limit),
		cmp.Compare(a.period, b.period), cmp.Compare(a.unit, b.unit))
}
