// Package rollout steers rollouts: a candidate document runs beside the current one of its domain,
// decides for a growing part of the keys, and is promoted or aborted.
//
// The stage of a rollout is part of the replicated log (package policystore/state). Package policy
// chooses the arm of each request, and package limiter counts what both arms say (package compare).
// A [Steerer] sums these figures over all nodes. At the leader it also judges them once a second,
// and proposes the abort or the next step. It keeps nothing between two rounds, so a new leader
// continues where the old one stopped.
//
// A Steerer is safe for concurrent use and starts no goroutine: its owner calls [Steerer.Run].
// Stages are timed by the Clock of its Config.
package rollout
