// Package simulate says what policies would have done with requests of the past.
//
// A [Simulation] decides as a node does that owns every key: it chooses policies,
// charges buckets and denies by the same packages, at the time that each request has.
// It counts requests apart that it cannot judge as a node would: those that a node would
// refuse as malformed, those for whose keys it had no memory, those that lack an
// attribute of a policy's key, and those whose verdict depends on their order within a
// second, which the log does not show.
//
// The package does no I/O, reads no clock and starts no goroutine. A Simulation belongs
// to one goroutine at a time.
package simulate
