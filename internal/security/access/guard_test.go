package access

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/security/auth"
)

// oneKey knows the key "good", and remembers what it was shown last.
type oneKey struct {
	bootstrapped bool
	last         auth.Credentials
}

func (k *oneKey) Bootstrapped() bool { return k.bootstrapped }

func (k *oneKey) Authenticate(_ context.Context, c auth.Credentials) (auth.Caller, *auth.Failure) {
	switch k.last = c; c.Bearer {
	case "good":
		return auth.Caller{Name: "app", Roles: auth.Limiter, Scope: everything}, nil
	case "":
		return auth.Caller{}, &auth.Failure{Reason: auth.Missing}
	}
	return auth.Caller{}, &auth.Failure{Reason: auth.Unknown}
}

func newGuard(keys *oneKey) *Guard {
	return New(Config{Authenticator: keys, Record: func(auth.Event) {}})
}

func TestAMethodWithoutARuleStopsTheStart(t *testing.T) {
	g := New(Config{Record: func(auth.Event) {}})
	g.Call("GET /v1/policies")
	if err := g.Complete(); err != nil {
		t.Fatal(err)
	}
	_, refused := g.Call("GET /v1/new").Admit(t.Context(), Request{})
	if err := g.Complete(); refused == nil || err == nil || !strings.Contains(err.Error(), "GET /v1/new") {
		t.Errorf("refusal %v and Complete = %v, want both, with the method's name", refused, err)
	}
}

func TestBootstrapIsOpenOnLoopbackOnce(t *testing.T) {
	for _, c := range []struct {
		address            string
		bootstrapped, want bool
	}{
		{"127.0.0.1:9", false, true}, {"[::1]:9", false, true}, {"@", false, true},
		{"192.0.2.1:9", false, false}, {"unknown", false, false}, {"127.0.0.1:9", true, false},
	} {
		_, refused := newGuard(&oneKey{bootstrapped: c.bootstrapped}).Call(bootstrap).Admit(t.Context(), Request{Address: c.address})
		if got := refused == nil; got != c.want {
			t.Errorf("from %s, bootstrapped %v: admitted = %v, want %v", c.address, c.bootstrapped, got, c.want)
		}
	}
}

func TestFailedLoginsAreSlowedByAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := &oneKey{}
		g := newGuard(keys)
		const flooder = "[2001:db8::1]:9"
		other := "192.0.2.1:9"
		if g.throttle.slot(other) == g.throttle.slot(flooder) { // one seed in 4096
			other = "192.0.2.2:9"
		}
		for i, step := range []struct {
			bearer, address string
			times           int
			want            time.Duration
			throttled       bool
		}{
			{"", flooder, 500, 0, false}, // no login was tried
			{"bad", flooder, failureBurst, 0, false},
			{"bad", "[2001:db8::2]:10", 50, 50 * failureEvery, true},
			{"good", flooder, 500, 0, true},
			{"bad", other, failureBurst, 0, false},
		} {
			began := time.Now()
			for range step.times {
				_, refused := g.Login(t.Context(), "test", Request{Bearer: step.bearer, Address: step.address})
				if (refused == nil) != (step.bearer == "good") {
					t.Fatalf("step %d: refusal %v", i, refused)
				}
			}
			if got := time.Since(began); got != step.want || keys.last.Throttled != step.throttled {
				t.Errorf("step %d took %v, throttled %v; want %v, %v", i, got, keys.last.Throttled, step.want, step.throttled)
			}
		}
	})
}
