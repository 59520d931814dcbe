package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/weir-io/weir/internal/watch/label"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Partial is the mark of a row whose key may have further rows, from other regions. Its value is hashed by each
// cluster's own secret, or is missing.
const Partial = "partial"

// An account is one key's use of one limit, in all periods and regions.
type account struct {
	first  *weirv1.LedgerRow
	region int // is the last one that had a row of it
}

// Sum adds up the rows of some regions to one for each key, limit and period. It reuses the rows.
//
// Rows of one id belong together, as those of a global policy have in all regions. So do rows of one name, if they are
// of different regions or superseded. Other rows of one name stay apart, since a name may be shortened.
func Sum(regions ...[]*weirv1.LedgerRow) (sums []*weirv1.LedgerRow) {
	byID, byName, cells := map[string]*account{}, map[string]*account{}, map[[3]string]*weirv1.LedgerRow{}
	for _, superseded := range []bool{false, true} {
		for region, rows := range regions {
			for _, row := range rows {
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
					row.Mark = Partial
				}
				cell := [3]string{row.GetId(), row.GetPeriod(), row.GetUnit()}
				if sum := cells[cell]; sum != nil {
					sum.Used += row.GetUsed()
					sum.Denied += row.GetDenied()
					sum.Mark = max(sum.GetMark(), row.GetMark()) // the graver mark sorts later
				} else {
					cells[cell], sums = row, append(sums, row)
				}
			}
		}
	}
	return sums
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
