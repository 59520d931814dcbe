// Package recall gives partitions that started cold their counts back, from the copies that other nodes kept.
//
// A node keeps a [Copy] of each partition that was taken from it by force, and of each partition in its data
// directory when it starts. Every owner tells all nodes in an [Ask] which of its partitions are cold. They offer
// their copies of these in an [Answer], and drop those that nobody needs. The owner waits for the answers of all
// members, or for [Patience]. It then fetches the newest copy and replays it: see [bucket.Store.Replay].
//
// A copy that is outdated, or was cold itself, leaves the partition cold, and an older one may follow it. The first
// complete copy is the last. Messages may be lost, repeated or late, and nothing is counted twice.
//
// A [Machine] does no I/O, is handed the time and starts no goroutine. One goroutine uses it.
package recall
