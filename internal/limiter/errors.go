package limiter

import (
	"context"
	"errors"

	"github.com/weir-io/weir/internal/base/errreason"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/policy/document"
)

// A Code classes an Error. The numbers are those of google.rpc.Code.
type Code uint8

// The codes.
const (
	InvalidArgument  Code = 3
	DeadlineExceeded Code = 4
	NotFound         Code = 5
	PermissionDenied Code = 7
	Internal         Code = 13
	Shed             Code = 14 // UNAVAILABLE: overload, starting or out of reach; safe to retry
	Unauthenticated  Code = 16
)

// An Error says why a request could not be decided: what was wrong, where, and
// what to do.
type Error struct {
	Code    Code
	Message string
	Field   string // the field that was wrong, as "attributes[2].value"; may be empty
	// Reason, unless it is empty, is a stable word for programs: "overloaded", "upgrade_pending" or "unknown_field".
	Reason string
	// BadCost is set if the attribute that holds the cost of the request is not a valid number, or if its path
	// could be billed in two ways. The client of a proxy may have written either, so front ends of proxies deny such
	// a request.
	BadCost bool
	// TooMany is set if more limits of the request belong to one other node than can be sent to it at once.
	// Front ends of proxies deny such a request too.
	TooMany bool
	// Problems are the places in policy documents that are to blame, if any are.
	Problems document.Problems
}

func (e *Error) Error() string {
	if e.Field == "" {
		return e.Message
	}
	return e.Field + ": " + e.Message
}

func invalid(field, message string) *Error {
	return &Error{Code: InvalidArgument, Field: field, Message: message}
}

// tryAgain ends the message of a check that another attempt may decide.
const tryAgain = ": try again soon, or ask another node"

var errQueueFull = &Error{Code: Shed, Reason: errreason.Overloaded, Message: charge.ErrShed.Error() + tryAgain}

// undecided classes what the cluster says of an item it could not decide.
func undecided(err error) *Error {
	switch {
	case errors.Is(err, charge.ErrShed):
		return errQueueFull
	case errors.Is(err, charge.ErrStarting), errors.Is(err, charge.ErrResumed):
		return &Error{Code: Shed, Message: err.Error() + tryAgain}
	case errors.Is(err, charge.ErrTooMany):
		return &Error{Code: InvalidArgument, Message: err.Error() + ": have fewer policies apply to one request", TooMany: true}
	case errors.Is(err, context.DeadlineExceeded):
		return &Error{Code: DeadlineExceeded, Message: "the deadline of the check passed before its owner responded: give it more time, or retry"}
	case errors.Is(err, context.Canceled):
		return &Error{Code: DeadlineExceeded, Message: "the caller gave up before the check was decided"}
	}
	return &Error{Code: Internal, Message: "decide: " + err.Error()}
}

// unreached classes what the cluster says when it cannot reach a bucket for its keeper.
func unreached(what string, err error) *Error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return &Error{Code: DeadlineExceeded, Message: what + ": the deadline passed before the owner responded: retry"}
	}
	return &Error{Code: Shed, Message: what + ": " + err.Error() + ": try again soon"}
}
