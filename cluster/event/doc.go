// Package event holds what the machines of a cluster's node share: the time they are
// handed, the names of processes and the timings of the protocol.
//
// Everything here is a value. The package does no I/O, reads no clock and starts no
// goroutine.
package event
