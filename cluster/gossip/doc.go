// Package gossip finds the nodes that are alive, with memberlist.
//
// A [Gossip] joins the seeds and lost nodes again for as long as they are missing, and
// reports another live node with this node's id. memberlist detects nodes; all it reports is
// copied at once, and no other package imports it. With [Config.Keys], all that is sent is
// encrypted, and all else that arrives is refused.
//
// A Gossip is safe for concurrent use. [Start] starts its goroutines, Close stops them and
// waits. It reads the system's clock. It decides nothing: what it reports may be late, and
// may differ from node to node.
package gossip
