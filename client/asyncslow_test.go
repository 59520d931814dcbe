package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// passing returns how many of n requests a caller serves that also serves those without a verdict.
func passing(t *testing.T, c client.Checker, r client.Request, n int) (passed int) {
	for range n {
		if v, err := c.Check(t.Context(), r); err != nil || v.Allowed {
			passed++
		}
	}
	return passed
}

// After a failed report, an Async returns an error for every request, as in v0.5.0. So the open mode serves all of them,
// also those of a key that was denied, and the closed mode none.
func TestAsyncFailsEveryCheckAfterAFailedReport(t *testing.T) {
	bubble.Run(t, testAsyncFailsEveryCheckAfterAFailedReport)
}

func testAsyncFailsEveryCheckAfterAFailedReport(t *testing.T) {
	o := newOutage(t)
	a := client.NewAsync(connect(t, o.addr), client.AsyncOptions{OnError: func(error) {}})
	defer func() { _ = a.Close() }() // it has no error
	client.SetAskTimeout(a, poll.Patience)
	of := func(who string) client.Request { return (&sharedStep{Path: "/api/1"}).request(who, 0) }
	if ann, bob, eve := passing(t, a, of("ann"), 6), passing(t, a, of("bob"), 2), passing(t, a, of("eve"), 2); ann+bob+eve != 9 {
		t.Fatalf("%d, %d and %d passed, want 5, 2 and 2", ann, bob, eve)
	}
	o.cut(true)
	poll.Eventually(t, "a failed report", func() error {
		if _, err := a.Check(t.Context(), of("new")); !errors.Is(err, client.ErrNoNode) {
			return errors.New("no error yet")
		}
		return nil
	})
	for mode, want := range map[client.FailMode]int{
		client.FailOpen:   http.StatusNotFound,
		client.FailClosed: http.StatusServiceUnavailable,
	} {
		for _, who := range []string{"ann", "bob", "eve", "unknown"} {
			limit := client.Middleware(a, func(*http.Request) client.Request { return of(who) },
				client.MiddlewareOptions{NoAnswer: mode, OnError: func(*http.Request, error) {}})
			for i := range 20 {
				w := httptest.NewRecorder()
				limit(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
				if w.Code != want {
					t.Fatalf("mode %v, request %d of %s: status %d, want %d", mode, i, who, w.Code, want)
				}
			}
		}
	}
}

// describedAs returns the description of a policy p with one limit, which is a balance if it has no window.
func describedAs(limit uint64, window float64) *weirv1.Description {
	limits := []*weirv1.AppliedLimit{{Limit: limit, Window: window, Prepaid: window == 0}}
	return &weirv1.Description{Policies: []*weirv1.AppliedPolicy{{Name: "p", Limits: limits}}}
}

// Each case has two requests while the node answers, and 40 while it is frozen.
func TestAsyncKeepsVerdictsAtASlowNode(t *testing.T) {
	window := func(limit, remaining uint64) *weirv1.CheckResponse {
		return &weirv1.CheckResponse{Allowed: true, Policy: "p", Algorithm: weirv1.Algorithm_ALGORITHM_FIXED_WINDOW,
			Limit: limit, Remaining: remaining, Window: 3600, Reset_: 3600, Description: describedAs(limit, 3600)}
	}
	for name, tc := range map[string]struct {
		verdict *weirv1.CheckResponse
		opts    []client.Option
		want    int
	}{
		"blocked": {verdict: &weirv1.CheckResponse{Reason: weirv1.Reason_REASON_BLOCKED}},
		"empty balance": {verdict: &weirv1.CheckResponse{Reason: weirv1.Reason_REASON_LIMITED, Policy: "p",
			Algorithm: weirv1.Algorithm_ALGORITHM_FIXED_WINDOW, Limit: 5, RetryAfter: -1, Description: describedAs(5, 0)}},
		"open client":  {window(5, 3), []client.Option{client.WithNoAnswer(client.FailOpen)}, 3},
		"local client": {window(40, 32), []client.Option{client.WithNoAnswer(client.FailLocal)}, 32},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			var frozen atomic.Bool
			s := startServer(t, func(ctx context.Context, _ *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
				if frozen.Load() {
					<-ctx.Done()
				}
				return tc.verdict, ctx.Err()
			})
			c := connect(t, s.addr, tc.opts...)
			a := client.NewAsync(c, client.AsyncOptions{OnError: func(error) {}})
			defer func() { s.grpc.Stop(); _ = a.Close() }() // the server first, since a report hangs
			client.SetAskTimeout(a, poll.Patience)
			passing(t, a, ask("ann", "/"), 2)
			poll.Eventually(t, "the reports", func() error { return client.Reported(a) })
			frozen.Store(true)
			client.SetAskTimeout(a, 5*time.Millisecond)
			time.Sleep(150 * time.Millisecond) // a denial without a retry time is asked for again after 100 ms
			if got := passing(t, a, ask("ann", "/"), 40); got != tc.want {
				t.Errorf("%d passed, want %d", got, tc.want)
			}
		})
	}
}

// What passes at a slow node goes into the next report. A late report would come after the next verdict.
func TestLocalAsyncReportsAtASlowNode(t *testing.T) { bubble.Run(t, testLocalAsyncReportsAtASlowNode) }

func testLocalAsyncReportsAtASlowNode(t *testing.T) {
	o := newOutage(t)
	a := newAsync(t, o.local)
	r := (&sharedStep{Path: "/api/1"}).request("ann", 0)
	passed := passing(t, a, r, 2)
	client.SetAskTimeout(a, 0) // only reports get an answer
	for range 8 {
		passed += passing(t, a, r, 1)
		time.Sleep(110 * time.Millisecond)
	}
	if passed != 5 {
		t.Errorf("%d passed, want the 5 of the limit", passed)
	}
	o.awaitLedger(t, "ann", 5)
}
