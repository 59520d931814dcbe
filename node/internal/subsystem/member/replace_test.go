package member

import (
	"context"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/membership/roster"
)

// failedMembers answers a question with the error of each member that has not accepted it.
type failedMembers map[string]error

func (f failedMembers) Gather(context.Context, string, []byte) (map[string][]byte, map[string]error) {
	return map[string][]byte{"n1": nil}, f
}

type fixedClock int64

func (c fixedClock) Now() int64 { return int64(c) }

func TestNoMemberIsReplacedBesideAnOlderRelease(t *testing.T) {
	silent, older := status.Error(codes.Unavailable, "no answer"), status.Error(codes.Unimplemented, "unknown topic")
	for _, row := range []struct {
		failed failedMembers
		due    []string
	}{
		{failedMembers{"n3": silent}, []string{"n3"}},
		{failedMembers{"n3": silent, "n2": older}, nil},
	} {
		r := replacer{member: new(Member), asker: fanout.NewAsker(row.failed, nil)}
		r.member.cfg.Clock = fixedClock(time.Hour)
		r.roster.Absences = []roster.Absence{{ID: "n3", Since: 1, Successor: "n4"}}
		if got := r.send(t.Context(), 1); !slices.Equal(got, row.due) {
			t.Errorf("with %v, the nodes %q are due, want %q", row.failed, got, row.due)
		}
	}
}
