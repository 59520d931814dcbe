package gubernator

import (
	"testing"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
)

func TestDomainOfACaller(t *testing.T) {
	for _, c := range []struct {
		caller *auth.Caller
		want   string // "" = refused
	}{
		{nil, Domain},
		{&auth.Caller{Scope: auth.Scope{auth.AllDomains}}, Domain},
		{&auth.Caller{Scope: auth.Scope{"shop"}}, "shop"},
		{&auth.Caller{Scope: auth.Scope{Domain, "shop"}}, Domain},
		{&auth.Caller{Scope: auth.Scope{"blog", "shop"}}, ""},
	} {
		got, err := domainOf(c.caller)
		denied := err != nil && err.Code == limiter.PermissionDenied
		if got != c.want || denied != (c.want == "") {
			t.Errorf("domainOf(%+v) = %q, %v; want %q", c.caller, got, err, c.want)
		}
	}
}
