// Package rules has the limits as charges name them. It encodes a [Rule] for other nodes, numbers the rules that a
// store uses in a [Registry], and says what a rule assumes of keys whose counts were lost.
//
// Package bucket exports Rule, Hash and their parts under the same names, so every exported method of these types is
// promised to users. Operations that only weir needs are therefore functions.
//
// Rules and a Registry are safe for concurrent use. Times are arguments, in nanoseconds since the Unix epoch.
package rules
