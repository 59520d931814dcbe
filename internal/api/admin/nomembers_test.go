package admin_test

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/admin"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestMembersCannotBeChangedWithoutMembers(t *testing.T) {
	a := admin.New(admin.Config{})
	_, drain := a.DrainMember(t.Context(), &weirv1.DrainMemberRequest{NodeId: "n1"})
	_, remove := a.RemoveMember(t.Context(), &weirv1.RemoveMemberRequest{NodeId: "n1"})
	if status.Code(drain) != codes.Unimplemented || status.Code(remove) != codes.Unimplemented {
		t.Errorf("got %v and %v, want Unimplemented", drain, remove)
	}
}
