// Package rules has the limits as charges name them. It encodes a [Rule] for other nodes, numbers the rules that a
// store uses in a [Registry], and says what a rule assumes of keys whose counts were lost.
//
// Rules and a Registry are safe for concurrent use. Times are arguments, in nanoseconds since the Unix epoch.
package rules
