package slots

import (
	"slices"

	"github.com/weir-io/weir/bucket/limit"
)

// uncopiedPermits has receipts of permits that a table has given since it last copied any permits out. A free place is 0.
// It holds only some of those receipts if there are more than it has places.
type uncopiedPermits [16]limit.Receipt

// replace puts one receipt in the place of another, and reports whether that one was there.
func (u *uncopiedPermits) replace(old, with limit.Receipt) bool {
	i := slices.Index(u[:], old)
	if i >= 0 {
		u[i] = with
	}
	return i >= 0
}

// AddUncopied records the receipt of a permit that the table has just given.
func (t *Table) AddUncopied(receipt limit.Receipt) { t.uncopied.replace(0, receipt) }

// RemoveUncopied removes the record of a permit. It reports true only if no copy of the table has had that permit.
func (t *Table) RemoveUncopied(receipt limit.Receipt) bool {
	return receipt != 0 && t.uncopied.replace(receipt, 0)
}

// markCopied removes all records if a slot of a concurrency limit is being copied out. That includes the records of permits
// that have ended without a release.
func (t *Table) markCopied(s *Slot) {
	if t.ruleOf(s).Limit.Algorithm == limit.Concurrency {
		t.uncopied = uncopiedPermits{}
	}
}
