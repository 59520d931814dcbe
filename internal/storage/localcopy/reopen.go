package localcopy

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/storage/recovery"
)

// Reopen makes the copies of a backup say that their owners may have gone on. The ledger then records a loss from the time
// of the backup, as after a crash. The copy of a cluster that was stopped in order would otherwise pass for complete.
func Reopen(copies []recovery.Copy) {
	var asOf int64
	for i := range copies {
		asOf = max(asOf, copies[i].AsOf)
	}
	owner := bucket.NewStore(bucket.Config{Memory: 16 << 20})
	owner.TendLedger(asOf, true) // which leaves an open tenure in each partition
	for i, c := range copies {
		copies[i] = recovery.NewCopy(c.Stamp, slices.Concat(c.Buckets, slices.Concat(owner.Export(asOf, c.Partition)...)))
	}
}
