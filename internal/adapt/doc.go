// Package adapt keeps the factors of adaptive limits the same on all nodes of a cluster.
//
// Services report measurements to any node, whose [Regulator] adds them up. Once a second the
// leader runs a round: it collects the sums of all nodes, steps the control loop of each signal
// (package loop) and publishes the new factors under the next number. Each node hands them to
// its store of buckets, which scales the limits of the keys that the node owns.
//
// Factors are not written to the replicated log. Every node has the whole state of the loops,
// and a leader continues from the highest number that any node has. A node that hears no leader
// moves its factors back to 1 by itself.
//
// A Regulator is safe for concurrent use. It starts no goroutine: its owner calls
// [Regulator.Run], which uses the runtime's timers.
package adapt
