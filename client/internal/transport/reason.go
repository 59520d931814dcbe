package transport

import (
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/errreason"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// reasonOf returns one of the reasons of package errreason for a node's error, or "".
func reasonOf(err error) string {
	var carrier interface{ GRPCStatus() *status.Status }
	if !errors.As(err, &carrier) {
		return ""
	}
	for _, detail := range carrier.GRPCStatus().Details() {
		if item, ok := detail.(*weirv1.ItemError); ok {
			return item.GetReason()
		}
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
