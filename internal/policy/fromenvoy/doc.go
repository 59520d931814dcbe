// Package fromenvoy turns configurations of envoyproxy/ratelimit into policies that limit the
// same requests alike.
//
// Envoy asks about descriptors: lists of names and values. Package envoyattr says which
// attributes one has. The service looks a descriptor up entry by entry: the value itself first,
// then patterns in the order of the file, then the name alone, and it never goes back. Here a
// domain's policies are one group, whose priorities follow that order, and where the service
// would find no limit, an unlimited policy stands.
//
// [Convert] is a function of its texts: it does no I/O and starts no goroutine.
package fromenvoy
