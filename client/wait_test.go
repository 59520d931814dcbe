package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const waitPolicies = `domain: out
policies:
  - {name: slow, group: slow, match: {pace: slow}, key: [slow], limits: [{algorithm: token_bucket, rate: 10/m}, {algorithm: leaky_bucket, rate: 1/s, cost: 1}]}
  - {name: quick, group: quick, match: {pace: quick}, key: [quick], limits: [{algorithm: leaky_bucket, rate: 20/s}]}
  - {name: second, group: second, match: {pace: second}, key: [second], limits: [{algorithm: leaky_bucket, rate: 1/s}]}
  - {name: budget, group: budget, key: [payer], limits: [{algorithm: sliding_log, rate: 100/d}]}
  - {name: jobs, group: jobs, key: [job], limits: [{algorithm: concurrency, permits: 1, ttl: 3s}]}
`

// outgoing returns a request whose first attribute selects its leaky bucket, so that no request has two.
func outgoing(hits uint32, pairs ...string) client.Request {
	r := client.Request{Domain: "out", Hits: hits}
	if len(pairs) > 0 {
		r.Attributes = append(r.Attributes, client.Attr("pace", pairs[0]))
	}
	for i := 0; i < len(pairs); i += 2 {
		r.Attributes = append(r.Attributes, client.Attr(pairs[i], pairs[i+1]))
	}
	return r
}

// TestWaiting has a client at each of three nodes, so that most calls are forwarded.
func TestWaiting(t *testing.T) { bubble.Run(t, testWaiting) }

func testWaiting(t *testing.T) {
	cluster := nodetest.Start(t, 3)
	cluster.Apply(cluster.Nodes[0], waitPolicies)
	var at waiters
	for i, n := range cluster.Nodes {
		at[i] = dial(t, n.Addresses().GRPC)
	}
	for name, test := range map[string]func(*testing.T){
		"unused turns": at.unusedTurns, "a pause reaches sleepers": at.pausedSleeper, "transport": at.transport,
		"dropped hold": at.droppedHold,
		"late answers": at.lateAnswers,
		"permits":      at.permits, "middleware": at.middleware,
	} {
		bubble.Step(t, name, test)
	}
}

type waiters [3]*client.Client

func (at waiters) peek(t *testing.T, r client.Request) client.Verdict {
	t.Helper()
	r.Peek = true
	v, err := at[0].Check(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// sleeper starts a Wait that takes hits of the payer of its request, and returns once the payer is charged.
func (at waiters) sleeper(ctx context.Context, t *testing.T, c *client.Client, r client.Request) <-chan error {
	t.Helper()
	payer := client.Request{Domain: "out", Attributes: r.Attributes[1:]}
	before, done := at.peek(t, payer).Remaining, make(chan error, 1)
	go func() {
		_, err := c.Wait(ctx, r)
		done <- err
	}()
	poll.Eventually(t, "the booking", poll.True(func() bool { return at.peek(t, payer).Remaining < before }))
	return done
}

func (at waiters) unusedTurns(t *testing.T) {
	for i, c := range at {
		key := "unused" + strconv.Itoa(i)
		r := outgoing(10, "slow", key, "payer", key)
		if _, err := c.Wait(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := at.sleeper(ctx, t, c, r)
		poll.Eventually(t, "the place of the large request before a small one", poll.True(func() bool {
			return at.peek(t, outgoing(1, "slow", key)).RetryAfter >= 30*time.Second
		}))
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Fatalf("Wait: %v, want it cancelled", err)
		}
		// The answer may have been on its way. The turn then goes back after Wait has returned.
		poll.Eventually(t, "the return of the turn", func() error {
			pace, budget := at.peek(t, outgoing(1, "slow", key)), at.peek(t, outgoing(1, "payer", key))
			if pace.RetryAfter > 6*time.Second || budget.Remaining != 90 {
				return fmt.Errorf("retry after %v and %d left, want at most 6s and 90", pace.RetryAfter, budget.Remaining)
			}
			return nil
		})
	}
}

// lateAnswers cancels calls at about the time of their answer. Only those that succeed may keep their hits.
func (at waiters) lateAnswers(t *testing.T) {
	var used uint64
	for i := range 90 {
		c, r := at[i%3], outgoing(1, "job", "late"+strconv.Itoa(i), "payer", "late")
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i)*10*time.Microsecond)
		var err error
		if i%2 == 0 {
			_, err = c.WaitAcquire(ctx, r)
		} else {
			_, err = c.WaitReserve(ctx, r)
		}
		cancel()
		switch {
		case err == nil:
			used++
		case !errors.Is(err, context.DeadlineExceeded):
			t.Fatalf("call %d: %v, want its context's error", i, err)
		}
	}
	poll.Eventually(t, "the return of the hits", func() error {
		if left := at.peek(t, outgoing(1, "payer", "late")).Remaining; left != 100-used {
			return fmt.Errorf("%d of 100 are left after %d calls that succeeded", left, used)
		}
		return nil
	})
}

func (at waiters) pausedSleeper(t *testing.T) {
	r := outgoing(1, "second", "paused", "payer", "paused")
	if _, err := at[0].Report(t.Context(), outgoing(3, "second", "paused")); err != nil {
		t.Fatal(err)
	}
	done, began := at.sleeper(t.Context(), t, at[1], r), time.Now()
	for _, c := range at {
		if left, err := c.Pause(t.Context(), r, "second", 4*time.Second); err != nil || left > 4001*time.Millisecond {
			t.Fatalf("Pause = %v, %v; want 4s", left, err)
		}
	}
	if err := <-done; err != nil || time.Since(began) < 4*time.Second {
		t.Errorf("Wait ended after %v with %v, want it to outlast the pause of 4s", time.Since(began), err)
	}
	if left := at.peek(t, outgoing(1, "payer", "paused")).Remaining; left != 99 {
		t.Errorf("%d of the budget are left, want 99: only the turn that was used costs", left)
	}
}

func (at waiters) transport(t *testing.T) {
	provider := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(r.FormValue("status"))
		w.Header().Set("Retry-After", r.FormValue("after"))
		w.WriteHeader(status)
	}))
	defer provider.Close()
	for i, c := range []struct {
		status, after string
		least, most   time.Duration
	}{
		{"200", "60", 0, 0}, {"503", "", 0, 0}, {"429", "soon", 0, time.Second},
		{"403", "60", 30 * time.Second, time.Minute}, {"529", "60", 30 * time.Second, time.Minute}, {"403", "", 0, 0},
		{"429", "60", 30 * time.Second, time.Minute}, {"503", "1e99", 59 * time.Minute, time.Hour},
		{"429", time.Now().Add(10 * time.Minute).UTC().Format(http.TimeFormat), 9 * time.Minute, 10 * time.Minute},
	} {
		key := "sent" + strconv.Itoa(i)
		r := outgoing(1, "quick", key, "job", key)
		web := http.Client{Transport: at[i%3].Transport(provider.Client().Transport, "quick", func(*http.Request) client.Request { return r })}
		resp, err := web.PostForm(provider.URL, map[string][]string{"status": {c.status}, "after": {c.after}})
		if err != nil {
			t.Fatal(err)
		}
		if at.peek(t, outgoing(1, "job", key)).Allowed {
			t.Errorf("%+v: the permit is free before the body is closed", c)
		}
		if err := resp.Body.Close(); err != nil || !at.peek(t, outgoing(1, "job", key)).Allowed {
			t.Errorf("%+v: the permit is held after the body was closed with %v", c, err)
		}
		if left, err := at[0].Pause(t.Context(), r, "", 0); err != nil || left < c.least || left > c.most+time.Millisecond {
			t.Errorf("%+v: paused for %v, %v", c, left, err)
		}
	}
}

func (at waiters) permits(t *testing.T) {
	r := outgoing(1, "job", "long")
	first, err := at[1].Acquire(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	began := time.Now()
	_, err = at[2].WaitAcquire(ctx, r)
	// The attempts come at random times, so the deadline lies in the sleep after the last one, or in that attempt itself.
	byDeadline := errtest.Contains(err, "the deadline would pass") || errors.Is(err, context.DeadlineExceeded)
	if waited := time.Since(began); !byDeadline || waited < 3800*time.Millisecond {
		t.Fatalf("a second wait for the only permit ended after %v with %v, want the first holder to keep it until the deadline", waited, err)
	}
	release := time.AfterFunc(50*time.Millisecond, func() { _ = first.Release() })
	defer release.Stop()
	second, err := at[2].WaitReserve(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := at[0].Release(t.Context(), second.Verdict.Permits()...); err != nil {
		t.Fatal(err)
	}
	select {
	case <-second.Lost():
	case <-first.Lost():
		t.Error("a permit that its holder has released counts as lost")
	case <-time.After(poll.Patience):
		t.Error("the holder was not told that its permit is gone")
	}
	runtime.KeepAlive(second) // a hold that is dropped counts as lost too
}

func (at waiters) droppedHold(t *testing.T) {
	hold, err := at[1].Acquire(t.Context(), outgoing(1, "job", "dropped"))
	if err != nil {
		t.Fatal(err)
	}
	lost := hold.Lost()
	poll.Eventually(t, "the loss", poll.True(func() bool {
		runtime.GC()
		select {
		case <-lost:
			return true
		default:
			return false
		}
	}))
}

func (at waiters) middleware(t *testing.T) {
	r, told := outgoing(1, "job", "stream"), make(chan error, 1)
	limit := client.Middleware(at[1], func(*http.Request) client.Request { return r }, client.MiddlewareOptions{
		OnError: func(_ *http.Request, err error) { told <- err },
	})
	limit(http.HandlerFunc(func(_ http.ResponseWriter, served *http.Request) {
		time.Sleep(4 * time.Second) // longer than the ttl
		v, _ := client.FromContext(served.Context())
		if held, err := at[0].Release(t.Context(), v.Permits()...); held != 1 || err != nil {
			t.Errorf("after its ttl the handler holds %d permits, %v; want 1", held, err)
			return
		}
		<-client.PermitLost(served.Context())
		if err := <-told; !errors.Is(err, client.ErrPermitLost) {
			t.Errorf("OnError got %v, want ErrPermitLost", err)
		}
	})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
}

func TestWaitDoesNotPassWithoutAnAnswer(t *testing.T) {
	bubble.Run(t, testWaitDoesNotPassWithoutAnAnswer)
}

func testWaitDoesNotPassWithoutAnAnswer(t *testing.T) {
	c, err := client.New([]string{deadAddr(t)}, client.WithNoAnswer(client.FailOpen))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if v, err := c.Wait(t.Context(), outgoing(1)); v.Allowed || !errors.Is(err, client.ErrNoNode) {
		t.Errorf("Wait = %+v, %v; want ErrNoNode", v, err)
	}
}

func TestWaitGivesBackWhatIsAllowedAfterItsContextHasEnded(t *testing.T) {
	transports := map[string][]client.Option{"frames": nil, "unary": {client.WithGRPC(grpc.WithUserAgent("unary"))}}
	for name, options := range transports {
		bubble.Subtest(t, name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			returned, refunds := make(chan struct{}), make(chan uint32, 1)
			s := startServer(t, func(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
				if r.GetRefund() {
					refunds <- r.GetHits()
				} else {
					cancel()
					<-returned
				}
				return &weirv1.CheckResponse{Allowed: true, Algorithm: weirv1.Algorithm_ALGORITHM_FIXED_WINDOW}, nil
			})
			_, err := dialWith(t, []string{s.addr}, append(options, client.WithTimeout(poll.Patience))...).Wait(ctx, outgoing(7))
			close(returned)
			if !errors.Is(err, context.Canceled) {
				t.Fatalf("Wait: %v, want it cancelled", err)
			}
			select {
			case hits := <-refunds:
				if hits != 7 {
					t.Errorf("%d hits came back, want 7", hits)
				}
			case <-time.After(poll.Patience):
				t.Error("the hits did not come back")
			}
		})
	}
}

func TestLateAnswerGivesItsPermitBack(t *testing.T) {
	for name, call := range map[string]func(context.Context, *client.Client) error{
		"Reserve": func(ctx context.Context, c *client.Client) error { _, err := c.Reserve(ctx, outgoing(1)); return err },
		"Check":   func(ctx context.Context, c *client.Client) error { _, err := c.Check(ctx, outgoing(1)); return err },
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			returned := make(chan struct{})
			s := startServer(t, func(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
				cancel()
				<-returned
				resp := &weirv1.CheckResponse{Allowed: true, Permit: []byte("p")}
				if r.GetReserve() {
					resp.Reservation = []byte("r")
				}
				return resp, nil
			})
			err := call(ctx, dial(t, s.addr))
			close(returned)
			if !errors.Is(err, context.Canceled) {
				t.Fatalf("%v, want the call to be cancelled", err)
			}
			poll.Eventually(t, "the release", poll.True(func() bool {
				_, released := s.counts()
				return len(released) == 1
			}))
		})
	}
}

// A node gives no turn if no hits were taken. A refund would then give back those of other requests.
func TestWaitRefundsNothingThatItHasNotTaken(t *testing.T) {
	bubble.Run(t, testWaitRefundsNothingThatItHasNotTaken)
}

func testWaitRefundsNothingThatItHasNotTaken(t *testing.T) {
	s := startServer(t, answer(&weirv1.CheckResponse{
		Allowed: true, Wait: 3600, Algorithm: weirv1.Algorithm_ALGORITHM_CONCURRENCY, Permit: []byte("p"),
		Others: []*weirv1.LimitStatus{{Algorithm: weirv1.Algorithm_ALGORITHM_FIXED_WINDOW, Mode: weirv1.Mode_MODE_SHADOW}},
	}))
	ctx, cancel := context.WithTimeout(t.Context(), poll.Patience)
	defer cancel()
	if _, err := dial(t, s.addr).WaitAcquire(ctx, outgoing(1)); !errors.Is(err, client.ErrDenied) {
		t.Fatalf("WaitAcquire: %v, want a denial, since the deadline would pass", err)
	}
	if checks, released := s.counts(); checks != 1 || len(released) != 1 {
		t.Errorf("%d checks and %d releases, want one of each and no refund", checks, len(released))
	}
}

func TestDeadlineOfAWaitIsNotHeldAgainstTheNode(t *testing.T) {
	bubble.Run(t, testDeadlineOfAWaitIsNotHeldAgainstTheNode)
}

func testDeadlineOfAWaitIsNotHeldAgainstTheNode(t *testing.T) {
	returned := make(chan struct{})
	s := startServer(t, func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		<-returned
		return &weirv1.CheckResponse{}, nil
	})
	s.health = func(ctx context.Context) { <-ctx.Done() } // a node that was given up stays so
	c := dial(t, s.addr)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := c.Wait(ctx, outgoing(1))
	close(returned)
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Wait: %v, want its context's error", err)
	}
	if _, err := c.Check(t.Context(), outgoing(1)); err != nil {
		t.Errorf("the next check: %v", err)
	}
}
