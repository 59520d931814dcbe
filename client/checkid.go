package client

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

// A sentCheck is a check without a verdict that a node may have counted. The zero sentCheck stands for none.
type sentCheck struct {
	id uint64
	// at is the time before its first attempt, by the clock of the client's memory.
	at float64
}

// maybeCounted is the error of such a check.
type maybeCounted struct {
	error
	id uint64
}

func (e maybeCounted) Unwrap() error { return e.error }

// sentCheckOf returns the check that began at a time and ended with err.
func sentCheckOf(err error, at float64) sentCheck {
	if e, ok := errors.AsType[maybeCounted](err); ok {
		return sentCheck{e.id, at}
	}
	return sentCheck{}
}
