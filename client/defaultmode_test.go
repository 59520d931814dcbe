package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
)

// A front sends one request, and reports whether it has reached its handler.
type front func() (passed bool)

// metered returns a request that has a metered limit of 5/h in the policies of an outage.
func metered(id string) client.Request {
	return client.Request{Domain: "outage", Attributes: []client.Attribute{{Key: "client", Value: id}, {Key: "path", Value: "/sliding"}}}
}

func middlewareFront(c client.Checker, id string, mode client.FailMode) front {
	return frontWith(c, id, client.MiddlewareOptions{NoAnswer: mode})
}

func frontWith(c client.Checker, id string, opts client.MiddlewareOptions) front {
	limit := client.Middleware(c, func(*http.Request) client.Request { return metered(id) }, opts)
	return func() (passed bool) {
		handler := limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { passed = true }))
		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/sliding", nil))
		return passed
	}
}

func interceptorFront(c client.Checker, id string, mode client.FailMode) front {
	limit := client.UnaryServerInterceptor(c, func(context.Context, string) client.Request { return metered(id) }, client.CallOptions{NoAnswer: mode})
	return func() bool {
		_, err := limit(context.Background(), nil, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) { return "", nil })
		return err == nil
	}
}

// Each caller sends two requests while the node responds, and 20 in a minute without it.
func TestModeOfAMiddlewareWithoutAnAnswer(t *testing.T) {
	bubble.Run(t, testModeOfAMiddlewareWithoutAnAnswer)
}

func testModeOfAMiddlewareWithoutAnAnswer(t *testing.T) {
	o := newOutage(t)
	plain := func() *client.Client { return connect(t, o.addr) }
	with := func(mode client.FailMode) *client.Client { return connect(t, o.addr, client.WithNoAnswer(mode)) }
	callers := []struct {
		id             string
		front          func(client.Checker, string, client.FailMode) front
		checker        client.Checker
		mode           client.FailMode
		passed, billed int
	}{
		{"middleware", middlewareFront, plain(), 0, 5, 5},
		{"interceptor", interceptorFront, plain(), 0, 5, 5},
		{"async", middlewareFront, newAsync(t, plain()), 0, 5, 5},
		{"open-middleware", middlewareFront, plain(), client.FailOpen, 22, 2},
		{"open-interceptor", interceptorFront, plain(), client.FailOpen, 22, 2},
		{"closed-middleware", middlewareFront, plain(), client.FailClosed, 2, 2},
		{"closed-interceptor", interceptorFront, plain(), client.FailClosed, 2, 2},
		{"open-client", middlewareFront, with(client.FailOpen), 0, 22, 2},
		{"closed-client", middlewareFront, with(client.FailClosed), 0, 2, 2},
		{"async-of-a-closed-client", middlewareFront, newAsync(t, with(client.FailClosed)), 0, 2, 2},
	}
	passed := make([]int, len(callers))
	for request := range 22 {
		if request == 2 {
			o.cut(true)
		}
		for i, c := range callers {
			if c.front(c.checker, c.id, c.mode)() {
				passed[i]++
			}
		}
		time.Sleep(3 * time.Second)
	}
	if _, err := callers[0].checker.Check(t.Context(), metered("middleware")); !errors.Is(err, client.ErrNoNode) {
		t.Errorf("a plain check has the error %v, want ErrNoNode", err)
	}
	o.cut(false)
	time.Sleep(5 * time.Second)
	for i, c := range callers {
		if passed[i] != c.passed {
			t.Errorf("%s: %d requests passed, want %d", c.id, passed[i], c.passed)
		}
		o.awaitLedger(t, c.id, int64(c.billed))
	}
}

func TestAFailedCloseCallsOnSettleError(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		weir := connect(t, deadAddr(t))
		var lost []error
		f := frontWith(weir, "ann", client.MiddlewareOptions{OnSettleError: func(err error) { lost = append(lost, err) }})
		for range 3 {
			f()
		}
		if err := weir.Close(); err != nil {
			t.Fatal(err)
		}
		if len(lost) != 1 || !errtest.Contains(lost[0], "closed before 3 requests") {
			t.Errorf("OnSettleError got %v, want one error about 3 requests", lost)
		}
	})
}
