package admin_test

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/admin"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The leader would end an emergency that a node which lags has not heard of, whatever its domains are.
func TestLimitedCallerEndsOnlyEmergenciesThatTheNodeKnows(t *testing.T) {
	d := apitest.New(t, apitest.Shop)
	d.Log.State().Emergencies = []*weirv1.StoredEmergency{
		{Emergency: &weirv1.Emergency{Name: "over", Domains: []string{"shop"}, UntilNanos: d.Buckets.Now()}},
		{Emergency: &weirv1.Emergency{Name: "own", Domains: []string{"shop"}, UntilNanos: d.Buckets.Now() + 1}},
	}
	service := admin.New(admin.Config{Policies: &planned{Log: d.Log}, Limiter: d.Limiter})
	for _, c := range []struct {
		scope, name string
		want        codes.Code
	}{
		{"shop", "own", codes.OK},
		{"shop", "unheard", codes.NotFound},
		{"shop", "over", codes.NotFound}, // another domain may have taken the name since
		{"blog", "own", codes.PermissionDenied},
		{"blog", "over", codes.NotFound},
		{"*", "unheard", codes.OK},
	} {
		ctx := auth.WithCaller(t.Context(), &auth.Caller{Roles: auth.Operator, Scope: auth.Scope{c.scope}})
		if _, err := service.EndEmergency(ctx, &weirv1.EndEmergencyRequest{Name: c.name}); status.Code(err) != c.want {
			t.Errorf("a caller of %s ends emergency %s: %v, want %v", c.scope, c.name, err, c.want)
		}
	}
}
