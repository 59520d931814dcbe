package ledger

import (
	"slices"

	"github.com/weir-io/weir/bucket"
)

// withoutEmpty removes the buckets of which no entry has a name, a figure or a loss. A cancel for an unknown key can
// leave such a bucket, and readers would take it for hits without a payer. The result uses the memory of entries.
func withoutEmpty(entries []bucket.LedgerEntry) []bucket.LedgerEntry {
	kept := entries[:0]
	for ofBucket := range byBucket(entries) {
		if slices.ContainsFunc(ofBucket, hasContent) {
			kept = append(kept, ofBucket...)
		}
	}
	return kept
}

func hasContent(e bucket.LedgerEntry) bool {
	return e.Name != "" || e.Used != 0 || e.Denied != 0 || e.Unsettled != 0 || e.Lost
}
