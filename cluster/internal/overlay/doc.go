// Package overlay keeps what a node admits on rights, while no owner decides for a partition.
//
// Only the owner of a partition writes its buckets. Any other decider reads its copy of a bucket as
// the base, if it has one, and counts its own hits in an [Overlay] beside it. [Overlay.Close] turns
// those hits into tallies, which the owner adds with [bucket.Store.Heal].
//
// An Overlay is safe for concurrent use: each partition has a lock of its own. now is an argument, in
// nanoseconds since the Unix epoch. The package does not know who holds which rights, and sends
// nothing.
package overlay
