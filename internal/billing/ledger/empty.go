package ledger

import "github.com/weir-io/weir/bucket"

// withoutEmpty removes the entries of a partition that have no name, no figure and no loss. A cancel for an
// unknown key leaves one, and readers would take it for hits without a payer. Such an entry stays if its bucket has
// another one for the period, which needs its mark.
func withoutEmpty(entries []bucket.LedgerEntry) []bucket.LedgerEntry {
	kept := entries[:0]
	for i, e := range entries {
		empty := e.Name == "" && e.Used == 0 && e.Denied == 0 && e.Unsettled == 0 && !e.Lost
		joinsPrevious := len(kept) > 0 && sameRow(&kept[len(kept)-1], &e)
		joinsNext := i+1 < len(entries) && sameRow(&entries[i+1], &e)
		if !empty || joinsPrevious || joinsNext {
			kept = append(kept, e)
		}
	}
	return kept
}

func sameRow(a, b *bucket.LedgerEntry) bool { return a.Bucket == b.Bucket && a.Period == b.Period }
