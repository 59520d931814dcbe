// Package cluster makes many nodes decide as one: membership by gossip, the peer
// connections, and the table that says which node owns a partition.
//
// Gossip detects; the replicated log decides. A [Node] never routes by what it
// heard through gossip but by the newest table its log has applied. It gives that table
// and its peers to package forward, which takes each charge to its owner.
//
// This package and those below it are not an API: they may change in any release. Programs use the packages
// client and node.
//
// # Concurrency
//
// A Node is safe for concurrent use. Start starts its goroutines, Close stops them
// and waits. Every queue is bounded, every call has a deadline.
package cluster
