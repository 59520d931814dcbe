// Package policystore is the replicated log of a cluster: a raft group whose state
// machine holds the policies, the table and the cluster's identity.
//
// All nodes follow the same log, the first few as voters, so policies and table arrive
// everywhere in one order. Reads never wait: [Store.Policies] and [Store.Table] return
// immutable snapshots through atomic pointers. A [Change] may be applied at any node,
// which hands it to the leader, and ends in a [Result] or in an error that says why it was
// refused. The Store dates changes by the Clock of its Config; timeouts use the runtime's
// clock.
//
// Package state has the state that the entries of the log produce, package active
// compiles it, and package datadir has the data directory.
//
// This package and those below it are not an API: they may change in any release. Programs use the packages
// client and node.
package policystore
