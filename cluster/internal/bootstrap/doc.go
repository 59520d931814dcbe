// Package bootstrap gets a node into a replicated log: its own old one, that of a cluster it
// sees, or a new one that it founds together with others.
//
// A [Machine] is stepped with what the node sees and returns [Effects]: what to tell the others
// through gossip, which member to ask for admission, when to start a log. It does no I/O, starts
// no goroutine, takes no lock and reads no clock: times are durations since the process began.
// One goroutine steps it and carries the effects out.
//
// # How one cluster is founded
//
// One node alone may found: the proposer, the first by id of the nodes that expect each other.
//
//  1. It proposes the list of founders as it sees it, by publishing the list's hash.
//  2. Each other node of the list that sees the same list promises it, by publishing the same
//     hash.
//  3. Once the proposer sees the promises of all, it starts a log with the voters of the list.
//     The other voters start the same log when they see that it has one.
//
// A promise is kept until its proposer is seen to have withdrawn the proposal, and a proposal
// that was withdrawn is never made again. So two lists that share a node are never both founded,
// however old or different the views of the nodes are. If fewer than half of all nodes are
// expected, two groups that do not see each other found two clusters: nothing tells them apart
// from clusters that were meant to be two.
package bootstrap
