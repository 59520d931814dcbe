// Package node runs a node of weir. It validates the settings, connects the node's subsystems to each other and to
// the servers for clients, and starts and stops them in order. The binary, the demo and the tests all run nodes
// through it.
//
// # Embedding
//
// Package embedded is the short way to run a node inside a service. A program can also call [Start]. If its copies form a
// cluster, each one is a full member:
//
//   - Each copy needs [Config.Stateless], or a [Config.DataDir] on a disk that outlasts the process. A cluster with disks
//     that loses the data of most of its voters has no quorum until an operator runs weir cluster recover.
//   - Each copy must call [Node.Close] before it exits. Close hands the node's counts to the other members. An exit
//     without it is a crash, and checks are degraded until the cluster has failed over.
//
// A node logs nothing unless it has a [Config.Logger].
package node
