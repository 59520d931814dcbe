// Package snapshot keeps a cold copy of a cluster outside of it, in files or in Redis, so
// that a cluster which was off as a whole comes back knowing what was counted.
//
// A [Copier] is one node's part in it. It copies the partitions that the node owns: each as a
// whole once it is the node's, then what changed. If a partition has lost its counts, the
// Copier first gives it back what the copy says. No check ever waits for a [Store], and
// nothing that a partition knows is changed by a copy: see [bucket.Store.Replay].
//
// # Stores
//
// Packages internal/storage/snapshot/file and internal/storage/snapshot/redis are the stores. A store that fails, hangs, loses
// values or returns wrong ones costs the copy, never the cluster: what could not be written
// is written later, and each round reads some copies back and replaces those that are missing or
// changed. A replay refuses what is damaged, of another cluster or of a later time.
//
// # Concurrency
//
// A Copier has one goroutine, which Start begins and Close ends. At most 4 MiB wait to be
// written; what changes meanwhile stays marked in the partitions.
package snapshot
