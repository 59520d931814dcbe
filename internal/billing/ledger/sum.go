package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/weir-io/weir/internal/watch/label"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An account is one key's use of one limit, in all periods and regions.
type account struct {
	first *weirv1.LedgerRow
	// region is the last one that had a row of it.
	region int
}

// A cell is the sum of an account in one period and unit.
type cell struct {
	sum *weirv1.LedgerRow
	// regions are those that have a part of it.
	regions []int
}

// Sum adds up the ledgers of some regions to one row for each key, limit, period and unit. It reuses the rows. A sum has the
// marks of its parts, and is marked as lost if a region that has no part of it may have lost one.
//
// Rows of one id belong together, as those of a global policy have in all regions. So do rows of one name, if they are
// of different regions or superseded. Other rows of one name stay apart, since a name may be shortened.
func Sum(regions ...*weirv1.GetLedgerResponse) (sums []*weirv1.LedgerRow) {
	byID, byName, cells := map[string]*account{}, map[string]*account{}, map[[3]string]*cell{}
	for _, superseded := range []bool{false, true} {
		for region, page := range regions {
			for _, row := range page.GetRows() {
				if row.GetSuperseded() != superseded {
					continue
				}
				name, shared := accountName(row, region)
				a := byID[row.GetId()]
				if named := byName[name]; a == nil && named != nil && (superseded || named.region != region) {
					a = named
				}
				a = cmp.Or(a, &account{first: row})
				byID[row.GetId()], byName[name], a.region = a, a, region
				row.Id = a.first.GetId()
				if len(regions) > 1 && !shared && (!a.first.GetGlobal() || a.first.GetSuperseded()) {
					mark(row, Partial)
				}
				at := [3]string{row.GetId(), row.GetPeriod() + row.GetBilled().GetName(), row.GetUnit()}
				if cells[at] == nil {
					cells[at], sums = &cell{sum: row}, append(sums, row)
				} else {
					cells[at].add(row, region)
				}
				cells[at].regions = append(cells[at].regions, region)
			}
		}
	}
	for _, c := range cells {
		c.markMissing(regions)
	}
	return sums
}

// add adds a region's row to a sum that has a part already.
func (c *cell) add(row *weirv1.LedgerRow, region int) {
	ofOthers := slices.ContainsFunc(c.regions, func(other int) bool { return other != region })
	if ofOthers && c.sum.GetKeyed() && row.GetKeyed() {
		mark(c.sum, Keyed)
	}
	addRow(c.sum, row)
}

// markMissing gives a sum over several regions the marks that fit all of them.
func (c *cell) markMissing(regions []*weirv1.GetLedgerResponse) {
	if len(regions) == 1 {
		return
	}
	setMarks(c.sum, slices.DeleteFunc(c.sum.GetMarks(), func(m string) bool { return m == Regional }))
	for region, page := range regions {
		if !slices.Contains(c.regions, region) {
			markIncomplete(c.sum, page)
		}
	}
}

// accountName returns the name of a row's key and limit, and whether other regions have the same name for them.
func accountName(row *weirv1.LedgerRow, region int) (name string, shared bool) {
	if len(row.GetKey()) == 0 { // forgotten keys look alike
		return row.GetId(), false
	}
	name = fmt.Sprintf("%q%q%q", row.GetPolicy(), row.GetLimitName(), row.GetKey())
	if slices.ContainsFunc(slices.Collect(maps.Values(row.GetKey())), label.Hashed) {
		return fmt.Sprint(name, region), false
	}
	return name, true
}
