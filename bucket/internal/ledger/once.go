package ledger

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
)

// AppliedDomain is the domain of the records by which a store knows what it has applied once.
const AppliedDomain uint64 = 3

// appliedTime returns for how long the store keeps a new record of a charge. The more of its memory such records take,
// the shorter that is.
func (b *Books) appliedTime() time.Duration {
	switch bytes, memory := b.table.Share(AppliedDomain); {
	case bytes < memory/64:
		return 24 * time.Hour
	case bytes < memory/16:
		return 10 * time.Minute
	}
	return time.Minute
}

// Once records that the charge of a bucket with a number is applied, and reports false if it was before.
func (b *Books) Once(now int64, bucket rules.Hash, number uint64) (first bool) {
	applied := record.AppliedOf(b.table, bucket, number)
	if applied.Holds(now) || b.unrecorded.has(applied.ID()) {
		return false
	}
	room := applied.Keep(AppliedDomain, now, now+int64(b.appliedTime()))
	if !b.require(room) {
		b.unrecorded.add(applied.ID())
	}
	return true
}
