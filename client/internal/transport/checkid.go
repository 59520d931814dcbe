package transport

// This file gives checks the ids by which the key's owner counts their attempts once.

import (
	"errors"
	"math/rand/v2"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// identify gives a new id to a check that takes hits and may go to several nodes.
func identify(r *weirv1.CheckRequest) {
	takes := !r.GetPeek() && !r.GetReport() && !r.GetRefund() && r.GetAge() == 0
	if takes && !r.GetReserve() {
		r.CheckId = max(rand.Uint64(), 1)
	}
}

// checkAge returns the CheckAge of a repeat, which is never 0.
func checkAge(firstAttempt time.Time) float64 {
	return max(time.Since(firstAttempt), time.Microsecond).Seconds()
}

// maybeCounted is the error of a check without a verdict that a node may have counted.
type maybeCounted struct {
	error
	id uint64
}

func (e maybeCounted) Unwrap() error { return e.error }

// UnansweredID returns the id of the check that has ended with err, if a node may have counted it. Otherwise it returns 0.
func UnansweredID(err error) uint64 {
	e, _ := errors.AsType[maybeCounted](err)
	return e.id
}
