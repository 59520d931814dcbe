// Package bench measures checks beside empty calls of the same servers over the same
// connections, in turns, so that their ratio holds on any machine.
//
// Without a rate it is a closed loop and shows throughput. With one, calls are due at fixed
// times and latency counts from then: a stall is not hidden by callers that wait for it.
package bench
