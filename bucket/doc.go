// Package bucket decides limits: it has the store that keeps one bucket for each limit and key.
// The arithmetic of a bucket is that of package limit. Packages below internal keep the rules, the table of slots, the
// ledger and the states of other regions. Their types, and those of package limit, have aliases here.
//
// This package and those below it are not an API: they may change in any release. Programs use the packages
// client and node.
//
// A [Limit] is the numbers of one limit. A [Rule] is a Limit as policies and peers name
// it: with the hash that tells its buckets apart, the policy version that its numbers come
// from, and what to do if memory is full. A [Charge] asks one bucket for hits; a [Status]
// is the bucket's answer. A [Store] keeps the buckets in 1024 partitions.
//
// # Concurrency
//
// Limits are values. A Store is safe for concurrent use: each
// partition has a lock of its own. Charges that must be decided together are decided
// under the locks of all their partitions, taken in partition order.
//
// # Time
//
// The package never reads a clock: now is an argument, in nanoseconds since the Unix
// epoch. A now before an earlier one counts as no time passed. The package starts no
// goroutine and does no I/O; random numbers come in through [Config].
//
// # Memory
//
// The domain of each rule has an account, and gets slots only while it leaves memory free for others: see
// [Store.SetSharing]. Keys that get none are decided by their fail mode. The caller repeats [Store.Sweep].
//
// # Moving partitions
//
// A partition can be copied to another store while it decides: [Store.Capture] remembers
// which buckets changed, [Store.Changes] reads their whole states, and [Store.Import]
// writes them into a partition that is a [Shadow], which decides nothing. To hand a
// partition over, the caller stops it with [Store.SetState], copies the last changes and
// the [Header], and compares [Store.Digest] of both. The caller chooses which node holds
// a partition and which node may decide its charges.
//
// # Hits that others admitted
//
// While no owner decides, other nodes read a bucket with [Store.Base] and count beside it, in package
// overlay. The owner adds those hits later with [Store.Heal].
//
// # The ledger
//
// A charge with a [Charge.Day] is booked in records beside its bucket, which are copied and moved with it: see
// docs/adr/0059. book.go has the points at which a decision calls the ledger, and [Store.Ledger] reads it.
//
// # Regions
//
// The buckets of a global rule also count the hits of the clusters that [Store.SetRegions] names. [Store.ReadUpdate]
// reads this region's part of them, and [Store.TakeUpdates] applies that of another: see docs/adr/0061.
// global.go has the points at which a decision calls the code of regions.
package bucket
