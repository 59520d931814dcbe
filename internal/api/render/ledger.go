package render

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/base/printable"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// LedgerCSV writes the first page of the ledger and all that next returns for their cursors. A last row without a period
// says so if keys may be missing, or if the export has broken off.
func LedgerCSV(w io.Writer, page *weirv1.GetLedgerResponse, next func(cursor string) (*weirv1.GetLedgerResponse, error)) error {
	out, lossy := csv.NewWriter(w), false
	rows := [][]string{{"period", "policy", "limit", "key", "client", "used", "unit", "denied", "id", "mark", "marks", "unsettled", "losses"}}
	remark := func(text string) error { return out.WriteAll([][]string{{9: Cell(text), 12: ""}}) }
	for {
		for _, r := range page.GetRows() {
			rows = append(rows, []string{
				r.GetPeriod(), Cell(r.GetPolicy()), Cell(r.GetLimitName()), Cell(printable.Pairs(r.GetKey())), Cell(printable.Pairs(r.GetClient())),
				strconv.FormatInt(r.GetUsed(), 10), Cell(r.GetUnit()), strconv.FormatUint(r.GetDenied(), 10), r.GetId(), r.GetMark(),
				cmp.Or(strings.Join(r.GetMarks(), " "), r.GetMark()), strconv.FormatInt(r.GetUnsettled(), 10), Losses(r.GetLosses()),
			})
		}
		err := out.WriteAll(rows)
		rows, lossy = rows[:0], lossy || page.GetLossy()
		switch {
		case err == nil && page.GetNextCursor() == "" && lossy:
			return remark("lost: keys that had all their hits during a failure may be missing")
		case err != nil || page.GetNextCursor() == "":
			return err
		}
		if page, err = next(page.GetNextCursor()); err != nil {
			return errors.Join(err, remark("incomplete: "+err.Error()))
		}
	}
}

// BillingCSV writes the sums of accounts, with a column for each of some labels. The columns that release v0.5.0 lacks
// follow those.
func BillingCSV(w io.Writer, all *weirv1.Billing, labels []string) error {
	out := csv.NewWriter(w)
	row := []string{"account", "policy", "limit", "from", "to", "used", "unit", "denied", "unsettled", "marks"}
	last := []string{"row_id", "closed_at", "adjusted", "tiers", "losses"} // behind the labels, where programs expect those
	own := slices.Concat(row, last)
	for _, name := range labels {
		if slices.Contains(own, name) {
			name = "label." + name
		}
		row = append(row, Cell(name))
	}
	row = append(row, last...)
	_ = out.Write(row) // Error returns what has failed
	for _, r := range all.GetRows() {
		row = append(row[:0], Cell(r.GetAccount()), Cell(r.GetPolicy()), Cell(r.GetLimitName()), r.GetFrom(), r.GetTo(),
			strconv.FormatInt(r.GetUsed(), 10), Cell(r.GetUnit()), strconv.FormatUint(r.GetDenied(), 10),
			strconv.FormatInt(r.GetUnsettled(), 10), strings.Join(r.GetMarks(), " "))
		for _, name := range labels {
			row = append(row, Cell(r.GetLabels()[name]))
		}
		row = append(row, r.GetRowId(), r.GetClosedAt(), strconv.FormatInt(r.GetAdjusted(), 10), Cell(Tiers(r.GetTiers())))
		row = append(row, Losses(r.GetLosses()))
		_ = out.Write(row)
	}
	out.Flush()
	return out.Error()
}

// Losses returns the cause, the beginning and the length of each loss, as in "crash 2027-01-05T10:00:00Z 14s".
func Losses(losses []*weirv1.Loss) string {
	texts := make([]string, len(losses))
	for i, l := range losses {
		switch {
		case l.GetTo() == "":
			texts[i] = l.GetCause()
		case l.GetFrom() == "":
			texts[i] = l.GetCause() + " before " + l.GetTo()
		default:
			texts[i] = fmt.Sprintf("%s %s %ds", l.GetCause(), l.GetFrom(), l.GetSeconds())
		}
	}
	return strings.Join(texts, "; ")
}

// Tiers returns the tiers of a bill's row, as "pro 2027-01-17..2027-02-03; team 2027-02-03..2027-02-16".
func Tiers(all []*weirv1.TierDays) string {
	texts := make([]string, len(all))
	for i, t := range all {
		texts[i] = t.GetTier() + " " + t.GetFrom() + ".." + t.GetTo()
	}
	return strings.Join(texts, "; ")
}
