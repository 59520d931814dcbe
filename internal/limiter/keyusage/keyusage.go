// Package keyusage derives from the status of a limit how much of it a key has used. Every page and command that shows
// a key's usage, or what the key has left, asks [Of] first.
package keyusage

// Of returns how much of a limit a key has used, and whether that is known. It returns 0 if it is not.
// With a debt, the usage is above the limit.
//
// The usage is unknown if the status is degraded. Its remaining amount then is what one node may admit during a fault,
// or what cold_start assumes, or it lacks the latest hits. The status's time until the limit is full again is no better.
func Of[N int64 | uint64](limit, remaining, debt N, degraded bool) (used N, known bool) {
	if degraded {
		return 0, false
	}
	return limit - min(remaining, limit) + debt, true
}
