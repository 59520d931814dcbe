// Package stateless holds the rules by which nodes without disks found a cluster, and repair it without an operator.
//
// A [Machine] lasts for one boot of a node. The node begins fresh, and then founds or joins one cluster. It never changes
// to another. To leave its cluster, it starts over: it begins again as a fresh node, with a new boot number.
//
//	phase    event                                                      action
//	fresh    a seed has a cluster with a leader                         join the best such cluster
//	fresh    no seed has one, and this is the oldest fresh node         found a cluster
//	member   neither it nor a member that it hears has a leader, 30 s   start over
//	member   the same for 8 s, and a fresh node waits                   start over
//	member   a seed has a better cluster, and both have a leader, 10 s  all members start over, and join that seed
//
// Nodes learn about each other by probing their seeds. A probe and its response each carry a [Status]. A node also probes
// the nodes that have recently probed it as their seed, so one node's seeds are enough for two nodes to meet.
//
// The package is pure: it does no I/O, starts no goroutine and reads no clock.
package stateless
