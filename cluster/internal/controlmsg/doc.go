// Package controlmsg converts the control messages of package core to the protocol's message Note, and back.
// Production and the simulator both send messages through it.
//
// Its functions keep no state and are safe for concurrent use. They do no I/O and read no clock.
package controlmsg
