// Package shares says how much of a limit a node may admit while no owner decides in full.
//
// Every member has a right to its share of each limit, and the rights of all members sum to the limit
// ([ring.Right]). An owner without a lease, or the replica of a silent owner, knows the counts of its
// partitions, so the members that it reaches lend it their rights for those. A right is held by one
// node at a time: the borrower counts a loan from when it asked, and the lender a longer time from
// when it answered. A replica with a lease does not lend to its owner.
//
// A [Machine] does no I/O, is handed the time and starts no goroutine. One goroutine uses it. Checks
// read its [Held], which is immutable. The caller must publish that before it sends a [Lent].
package shares
