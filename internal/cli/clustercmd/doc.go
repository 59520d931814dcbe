// Package clustercmd implements weir cluster: showing members and the table, draining and removing nodes,
// waiting for moves, and recovering a lost quorum.
package clustercmd
