// Package charge holds what a limiter asks of the cluster and what the cluster answers:
// a [Batch] of items, each the charges of one request, and the [Permit] of a concurrency
// limit.
//
// The package is data and sentinel errors alone: it decides nothing, does no I/O, reads no
// clock and starts no goroutine. A Batch belongs to one goroutine at a time.
package charge

import (
	"time"

	"github.com/weir-io/weir/bucket"
)

// RepeatTime is the longest time for which a node repeats a denial of another node, counted from when it asked. Hits
// that are given back through a third node can go unseen for that long.
const RepeatTime = 100 * time.Millisecond

// An Item is the charges of one request. Either all of them are taken or none is,
// whichever nodes own their buckets.
type Item struct {
	First, End int32 // the item's charges are Batch.Charges[First:End]
	Peek       bool  // only report whether the charges fit; take nothing
	// MayEstimate is set for a plain check whose charges are all eventual. It may be allowed without their owners.
	MayEstimate bool

	// The decider sets the rest.

	Allowed   bool  // every enforcing charge fits
	Forwarded bool  // another node owns the bucket of at least one charge
	Repeated  bool  // the statuses are those of a denial that the owners gave at most RepeatTime ago
	Estimated bool  // it was allowed without its owners, which are told later; the statuses are estimates
	Err       error // why nothing was decided: an error of this package or of the context
}

// A Batch is items to decide together. The caller owns the slices and may reuse them once
// the batch is decided. Statuses must be as long as Charges.
type Batch struct {
	Items    []Item
	Charges  []bucket.Charge
	Statuses []bucket.Status // set by the decider, one for each charge
	Scratch  []int32         // memory that the decider keeps from one call to the next
}

// A Permit names permits that one charge of a concurrency limit took.
type Permit struct {
	Hash    bucket.Hash    // hash of the key
	Limit   bucket.Hash    // the limit's own hash
	Receipt bucket.Receipt // receipt of the charge
}
