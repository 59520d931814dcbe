// Package node runs a node of weir. It validates the settings, connects the node's subsystems to each other and to
// the servers for clients, and starts and stops them in order. The binary, the demo and the tests all run nodes
// through it.
package node
