// Package active turns the state of the log into the policies that a node decides by.
//
// The log stores texts and compiles nothing. A [Compiler] builds an immutable [Set] from them: it
// parses and compiles what changed and puts emergencies on top. A document that fails, panics or
// exceeds its budget is quarantined: its domain keeps the last good one, and other domains go on.
// The same code tries a change before it is proposed: see [Compiler.Plan] and [Compiler.DryRun].
//
// The package knows nothing of raft, the network or the disk. The time of day is an argument;
// the time limit of a compilation uses the runtime's clock.
package active
