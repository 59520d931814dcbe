// Package core is the control plane of one node of a cluster, without its I/O: it renews
// the node's lease and, at the leader, answers renewals; it fills replicas, hands rows over
// and, at the leader, plans which rows move. While rows have no full owner it borrows and lends
// rights, and afterwards it delivers what was admitted on them.
//
// A [Node] is stepped by events, each with the time at which it happened, and returns
// effects: messages to send and changes to put into the log. It starts no goroutine, reads
// no clock and does no I/O, so production and the simulator run the same code. One
// goroutine steps it. Checks never pass through it: they read what it publishes, and
// the state of their partition in the store of buckets, which the rows' machine sets.
package core
