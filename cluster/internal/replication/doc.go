// Package replication moves the buckets of rows between nodes and keeps replicas of them, so
// that a row's next owner knows what its last one admitted.
//
// A [Machine] is one node's part in it. The owner of a row sends every bucket of it to the
// row's replica and to its target (the fill), then every change, in flushes that are
// numbered and acknowledged. A replica that acknowledged all is in sync. Only a replica
// becomes the owner by plan: the owner stops the row (the cut), sends the last changes
// and a digest, and asks the leader for the new row once the replica has acknowledged
// them.
//
// A Machine does no I/O, is handed the time and starts no goroutine. One goroutine uses it.
// Charges run beside it: it shares with them nothing but the store of buckets, which
// locks by partition.
package replication
