package transport

import (
	"errors"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/errreason"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// reasonOf returns one of the reasons of package errreason for a node's error, or "". Nodes of release v0.6.0 and earlier
// send no reason, so it follows from their messages.
func reasonOf(err error) string {
	var carrier interface{ GRPCStatus() *status.Status }
	if !errors.As(err, &carrier) {
		return ""
	}
	s := carrier.GRPCStatus()
	for _, detail := range s.Details() {
		if item, ok := detail.(*weirv1.ItemError); ok {
			return item.GetReason()
		}
	}
	code, message := s.Code(), s.Message()
	// Nodes of v0.4.0 and v0.5.0 ignore the age of a late report, and then refuse its key.
	lateReport := strings.HasPrefix(message, "age: ") || strings.HasPrefix(message, "idempotency_key: ")
	switch {
	case code == codes.Unavailable && strings.HasPrefix(message, errreason.OverloadedPrefix):
		return errreason.Overloaded
	case code == codes.InvalidArgument && (lateReport || strings.HasSuffix(message, errreason.UpgradeSuffix)):
		return errreason.UpgradePending
	}
	return ""
}

// NeedsUpgrade reports whether a call was refused because a node does not know it yet.
func NeedsUpgrade(err error) bool {
	return status.Code(err) == codes.Unimplemented || reasonOf(err) == errreason.UpgradePending
}

// ItemError returns the error of one item as the status that a call of its own would have, nil
// for none.
func ItemError(e *weirv1.ItemError) error {
	if e == nil {
		return nil
	}
	message := e.GetMessage()
	if e.GetField() != "" {
		message = e.GetField() + ": " + message
	}
	s := status.New(codes.Code(uint32(e.GetCode())), message)
	if e.GetReason() != "" {
		if detailed, err := s.WithDetails(e); err == nil {
			s = detailed
		}
	}
	return s.Err()
}
