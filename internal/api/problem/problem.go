// Package problem says how an error of the limiter reaches a caller: as the status of a gRPC
// call or as a problem document over HTTP (RFC 9457).
//
// All front ends use it, so that one mistake has one code and one text everywhere. Its
// functions are safe for concurrent use.
package problem

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Codes beside those of package limiter.
const (
	TooLarge      = limiter.Code(codes.ResourceExhausted)  // only ever about the size of a message
	Stale         = limiter.Code(codes.Aborted)            // the policies are of another version than the change expects
	Conflict      = limiter.Code(codes.FailedPrecondition) // the state of the cluster forbids the change for now
	unimplemented = limiter.Code(codes.Unimplemented)
)

// maxDetails is how many problems of documents a status has as details, which travel in a header.
const maxDetails = 20

// Status returns e as the error of a gRPC call.
func Status(e *limiter.Error) error {
	st := status.New(codes.Code(e.Code), e.Error())
	if e.Reason != "" {
		if detailed, err := st.WithDetails(&weirv1.ItemError{Code: int32(e.Code), Field: e.Field, Reason: e.Reason}); err == nil {
			st = detailed
		}
	}
	for _, p := range e.Problems[:min(len(e.Problems), maxDetails)] {
		detail := &weirv1.DocumentProblem{File: p.File, Line: uint32(p.Line), Column: uint32(p.Column), Path: p.Path, Message: p.Message}
		if detailed, err := st.WithDetails(detail); err == nil { // else the message still has it
			st = detailed
		}
	}
	return st.Err()
}

// Of classes err: an error of the limiter as it is, the end of a deadline as
// DeadlineExceeded, anything else as Internal.
func Of(err error) *limiter.Error {
	if e, ok := errors.AsType[*limiter.Error](err); ok {
		return e
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return &limiter.Error{Code: limiter.DeadlineExceeded, Message: err.Error()}
	}
	return &limiter.Error{Code: limiter.Internal, Message: err.Error()}
}

// TooManyLimits returns the error for a batch that is [limiter.Batch.TooLarge].
func TooManyLimits() *limiter.Error {
	return &limiter.Error{Code: TooLarge, Message: "no check was decided: so many limits apply " +
		"that the response would be larger than 8 MiB; send smaller batches"}
}
