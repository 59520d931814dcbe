// Package recovery gives partitions the counts that they lack, from copies: those that nodes kept in memory or in
// their data directories, snapshots and backups.
//
// A node keeps a [Copy] of each partition that was taken from it by force, and of each partition in its data
// directory when it starts. Every owner tells all nodes in an [Ask] for which partitions it wants copies. They offer
// theirs in an [Answer], and drop those that nobody needs. The owner merges the newest copy in reach, and adds the
// difference if a newer one turns up later: see [bucket.Store.Merge]. The partition stays cold until its copy is
// known to be current. newest.go has both rules. Messages may be lost, repeated or late.
//
// A [Machine] does no I/O, is handed the time and starts no goroutine. One goroutine uses it at a time, and
// another may run its [Job].
package recovery
