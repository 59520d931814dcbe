// Package limiter decides requests: request → charges → verdict.
//
// A front end fills a [Batch] with requests and calls [Limiter.Check]. The limiter finds
// the policies that apply, has the cluster charge their buckets and composes the verdicts.
// It knows no protocol.
//
// Besides asking for hits, a request can report hits that have happened or give hits back
// (its Intent), and it can be reserved and settled later by [Limiter.Settle]. Requests of
// a batch are decided each for itself, or together.
//
// A Limiter is safe for concurrent use and starts no goroutine. A Batch belongs to one
// caller at a time and is meant to be reused, since all memory a check needs lies in it.
// The time comes from the [clock.Clock] in [Config].
package limiter
