package httpapi

import (
	"context"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/fastpath"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/test/bubble"
)

// changingKeys has the callers of keys, which a test changes between requests.
type changingKeys struct{ sync.Map }

func (*changingKeys) Bootstrapped() bool { return true }

func (k *changingKeys) Authenticate(_ context.Context, c auth.Credentials) (auth.Caller, *auth.Failure) {
	if caller, ok := k.Load(c.Bearer); ok {
		return caller.(auth.Caller), nil
	}
	return auth.Caller{}, &auth.Failure{Reason: auth.Revoked}
}

// Keys, roles and scopes change at random on one connection. A request that has no connection is the judge.
func TestAKeptPassAdmitsLikeANewOne(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		keys := new(changingKeys)
		guard := access.New(access.Config{Authenticator: keys, Record: func(auth.Event) {}})
		var callers sync.Map
		var reused atomic.Int64
		handler := protected(guard.Call("POST /v1/check"), func(w http.ResponseWriter, r *http.Request) {
			c := auth.CallerOf(r.Context())
			if _, seen := callers.LoadOrStore(c, nil); seen {
				reused.Add(1)
			}
			w.Header().Set("Caller", fmt.Sprint(c.Name, c.Roles, c.Scope))
		})
		url, random, key := serveFast(t, handler), rand.New(rand.NewPCG(1, 1)), "a"
		for step := range 500 {
			switch random.IntN(8) {
			case 0:
				key = []string{"a", "b"}[random.IntN(2)]
			case 1:
				keys.Delete(key)
			case 2, 3:
				roles := []auth.Roles{auth.Limiter, auth.Admin, auth.Reader}[random.IntN(3)]
				keys.Store(key, auth.Caller{Name: key, Roles: roles, Scope: auth.Scope{fmt.Sprint("d", random.IntN(2))}})
			}
			r, want := httptest.NewRequest(http.MethodPost, url, nil), httptest.NewRecorder()
			r.RequestURI, r.Header["Authorization"] = "", []string{"Bearer " + key}
			handler(want, r)
			got, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, got.Body) // it keeps the connection
			_ = got.Body.Close()
			if got.StatusCode != want.Code || got.Header.Get("Caller") != want.Header().Get("Caller") {
				t.Fatalf("step %d: got %d %v, want %d %v", step, got.StatusCode, got.Header, want.Code, want.Header())
			}
		}
		if reused.Load() == 0 {
			t.Error("no request has reused the caller of the one before")
		}
	})
}

// serveFast serves checks on the fast path, and returns their URL.
func serveFast(t *testing.T, handler http.Handler) string {
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := fastpath.New(&http.Server{
		Handler: handler, ErrorLog: log.Default(), ConnContext: func(ctx context.Context, _ net.Conn) context.Context { return ctx },
		ReadHeaderTimeout: time.Minute, ReadTimeout: time.Minute, WriteTimeout: time.Minute, IdleTimeout: time.Minute,
	}, fastRoutes...)
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	t.Cleanup(func() {
		_ = s.Close()
		serving.Wait()
	})
	return "http://" + l.Addr().String() + "/v1/check"
}
