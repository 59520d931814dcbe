// Package audit keeps a node's two logs: the audit log, which is the cluster's chain of changes, and the access
// log, which is the node's own.
//
// Both are safe for concurrent use, and each has goroutines that write it, so that no caller waits for the disk.
// The records of the chain are made by the replicated state; this package stores and serves them.
package audit
