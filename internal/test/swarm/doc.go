// Package swarm plays random faults and changes against whole nodes under metered traffic, and compares the ledger, the
// quotas and the bills with the books of the clients. It also tests a node that fails in part for a long time.
//
// The package has only tests. They take minutes, so they have the build tag slow and run with `make swarm`,
// `make swarm-tours` and `make half-failed`. They run in virtual time, unless the last release's binary takes part.
package swarm
