package transport

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestReasonOfAnError(t *testing.T) {
	for _, tt := range []struct {
		sent limiter.Error
		want string
	}{
		{limiter.Error{Code: limiter.Shed, Message: "any text", Reason: "overloaded"}, "overloaded"},
		{limiter.Error{Code: limiter.InvalidArgument, Message: "any text", Reason: "upgrade_pending"}, "upgrade_pending"},
		{limiter.Error{Code: limiter.Shed, Message: "the node is starting"}, ""},
	} {
		item := ItemError(&weirv1.ItemError{Code: int32(tt.sent.Code), Message: tt.sent.Message, Reason: tt.sent.Reason})
		for _, err := range []error{problem.Status(&tt.sent), item} {
			if got := reasonOf(fmt.Errorf("check: %w", err)); got != tt.want {
				t.Errorf("%v: got the reason %q, want %q", err, got, tt.want)
			}
		}
	}
}

func TestAPauseCountsAsOverload(t *testing.T) {
	if !Overloaded(errPaused) {
		t.Errorf("Overloaded(%v) = false, want true", errPaused)
	}
}
