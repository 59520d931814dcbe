package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

const hundredAnHour = "domain: d\npolicies: [{name: p, key: [], limits: [{algorithm: sliding_log, rate: 100/1h}]}]\n"

// wantHits checks how many hits the policy of hundredAnHour has counted.
func wantHits(t *testing.T, c *client.Client, want int) {
	t.Helper()
	v, err := c.Check(t.Context(), client.Request{Domain: "d", Peek: true})
	got := 100 - int(v.Remaining)
	if err != nil || got != want {
		t.Errorf("%d hits were counted, want %d; the error is %v", got, want, err)
	}
}

func TestADeniedRequestDoesNotPassTheSameMiddlewareAgain(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := dial(t, apitest.Open(t, hundredAnHour).Addr)
		site, served := http.NewServeMux(), 0
		limit := client.Middleware(c, client.HTTPRequest("d", client.FromHTTP(nil)), client.MiddlewareOptions{
			Denied: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Was-Denied") == "" {
					r.Header.Set("Was-Denied", "once")
					site.ServeHTTP(w, r)
				}
			}),
		})
		site.Handle("/", limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served++ })))
		for range 105 {
			site.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
		}
		if served != 100 {
			t.Errorf("%d requests were served, want 100", served)
		}
	})
}

func TestMiddlewareTakesOneHitBeforeTheHandler(t *testing.T) {
	type middleware = func(http.Handler) http.Handler
	served := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	mux := func(pattern string, h http.Handler) http.Handler {
		m := http.NewServeMux()
		m.Handle(pattern, h)
		return m
	}
	fourCalls := func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			for range 4 {
				h.ServeHTTP(w, r)
			}
		})
	}
	subrequest := func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			h.ServeHTTP(httptest.NewRecorder(), r.Clone(r.Context()))
		})
	}
	for _, tt := range []struct {
		name   string
		layout func(a, b middleware) http.Handler
		hits   int
	}{
		{"nested muxes", func(a, _ middleware) http.Handler {
			return a(mux("/api/", http.StripPrefix("/api", a(mux("/items", a(served))))))
		}, 1},
		{"a timeout between", func(a, _ middleware) http.Handler {
			return a(http.TimeoutHandler(a(served), time.Minute, ""))
		}, 1},
		{"two limiters", func(a, b middleware) http.Handler { return a(b(a(b(served)))) }, 2},
		{"calls from a handler", func(a, _ middleware) http.Handler { return fourCalls(a(served)) }, 4},
		{"calls below the limiter", func(a, _ middleware) http.Handler { return a(fourCalls(a(served))) }, 4},
		{"a handler that calls itself", func(a, _ middleware) http.Handler {
			var limited http.Handler
			calls := 0
			limited = a(a(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				calls++
				if calls < 4 {
					limited.ServeHTTP(w, r)
				}
			})))
			return limited
		}, 4},
		{"subrequests", func(a, _ middleware) http.Handler { return a(fourCalls(subrequest(a(served)))) }, 5},
	} {
		bubble.Subtest(t, tt.name, func(t *testing.T) {
			c := dial(t, apitest.Open(t, hundredAnHour).Addr)
			request := client.HTTPRequest("d", client.FromHTTP(nil))
			a := client.Middleware(c, request, client.MiddlewareOptions{})
			b := client.Middleware(c, request, client.MiddlewareOptions{})
			w := httptest.NewRecorder()
			tt.layout(a, b).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/api/items", nil))
			if w.Code != http.StatusOK {
				t.Errorf("the status is %d, want 200", w.Code)
			}
			wantHits(t, c, tt.hits)
		})
	}
}

func TestHandlerFindsTheVerdictOfTheClosestMiddleware(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := dial(t, apitest.Open(t, hundredAnHour).Addr)
		a := client.Middleware(c, client.HTTPRequest("d"), client.MiddlewareOptions{})
		b := client.Middleware(c, client.HTTPRequest("d"), client.MiddlewareOptions{})
		var got client.Verdict
		handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got, _ = client.FromContext(r.Context()) })
		a(b(a(handler))).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
		if got.Remaining != 99 {
			t.Errorf("the handler's verdict has %d left, want 99", got.Remaining)
		}
	})
}

// Each of the four kinds of interceptors stands twice in its chain, around another one of its kind.
func TestInterceptorTakesOneHitInAChain(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c, opts := dial(t, apitest.Open(t, hundredAnHour).Addr), client.CallOptions{}
		unaryServer := client.UnaryServerInterceptor(c, byMethod, opts)
		streamServer := client.StreamServerInterceptor(c, byMethod, opts)
		unaryClient := client.UnaryClientInterceptor(c, byMethod, opts)
		streamClient := client.StreamClientInterceptor(c, byMethod, opts)
		_, greet := startGreeter(t,
			[]grpc.ServerOption{
				grpc.ChainUnaryInterceptor(unaryServer, client.UnaryServerInterceptor(c, byMethod, opts), unaryServer),
				grpc.ChainStreamInterceptor(streamServer, client.StreamServerInterceptor(c, byMethod, opts), streamServer),
			},
			grpc.WithChainUnaryInterceptor(unaryClient, client.UnaryClientInterceptor(c, byMethod, opts), unaryClient),
			grpc.WithChainStreamInterceptor(streamClient, client.StreamClientInterceptor(c, byMethod, opts), streamClient))
		if _, err := greet.Check(t.Context(), &healthv1.HealthCheckRequest{}); err != nil {
			t.Fatal(err)
		}
		wantHits(t, c, 4)
		stream, err := greet.Watch(t.Context(), &healthv1.HealthCheckRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Recv(); err != nil {
			t.Fatal(err)
		}
		wantHits(t, c, 8)
	})
}

func TestEachRetryBelowAnInterceptorCounts(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := dial(t, apitest.Open(t, hundredAnHour).Addr)
		limit := client.UnaryClientInterceptor(c, byMethod, client.CallOptions{})
		threeAttempts := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
			invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) (err error) {
			for range 3 {
				err = invoke(ctx, method, req, reply, conn, opts...)
			}
			return err
		}
		_, greet := startGreeter(t, nil, grpc.WithChainUnaryInterceptor(limit, threeAttempts, limit))
		if _, err := greet.Check(t.Context(), &healthv1.HealthCheckRequest{}); err != nil {
			t.Fatal(err)
		}
		wantHits(t, c, 3)
	})
}
