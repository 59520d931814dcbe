package client_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var errOverloaded = problem.Status(admission.ErrOverloaded)

func TestRefusedCallsDoNotGoToEveryNode(t *testing.T) {
	bubble.Run(t, testRefusedCallsDoNotGoToEveryNode)
}

func testRefusedCallsDoNotGoToEveryNode(t *testing.T) {
	const calls = 100
	var arrived, elsewhere atomic.Int32
	all := make(chan struct{})
	first := startServer(t, func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if arrived.Add(1) == calls {
			close(all)
		}
		<-all
		return nil, errOverloaded
	})
	second := startServer(t, func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		elsewhere.Add(1)
		return allow(ctx, r)
	})
	c := dialWith(t, []string{first.addr, second.addr}, client.WithTimeout(time.Minute))
	var wg sync.WaitGroup
	for range calls {
		wg.Go(func() {
			_, err := c.CheckBatch(t.Context(), []client.Request{{Domain: "shop"}})
			if err != nil && !errors.Is(err, client.ErrNoNode) {
				t.Errorf("got %v, want a verdict or ErrNoNode", err)
			}
		})
	}
	wg.Wait()
	if got := elsewhere.Load(); got < 1 || got > calls/4 {
		t.Errorf("%d of %d refused calls went on to the next node, want one for each pause", got, calls)
	}
	if allowed, err := c.Allow(t.Context(), "shop"); !allowed || arrived.Load() != calls {
		t.Errorf("a later call got %v, %v, and should have gone to the other node", allowed, err)
	}
}

func TestCallsBackOffFromTheOnlyNode(t *testing.T) { bubble.Run(t, testCallsBackOffFromTheOnlyNode) }

func testCallsBackOffFromTheOnlyNode(t *testing.T) {
	c := dialWith(t, []string{startServer(t, refuse(errOverloaded)).addr}, client.WithTimeout(time.Minute))
	began := time.Now()
	for range 3 {
		if _, err := c.Allow(t.Context(), "shop"); !errors.Is(err, client.ErrNoNode) {
			t.Errorf("got %v, want ErrNoNode", err)
		}
	}
	if took := time.Since(began); took < 100*time.Millisecond {
		t.Errorf("three refused calls took %v, want two pauses of at least 50 ms", took)
	}
}

func TestAsyncReportsAgainAfterOverload(t *testing.T) {
	bubble.Run(t, testAsyncReportsAgainAfterOverload)
}

func testAsyncReportsAgainAfterOverload(t *testing.T) {
	var calls, counted atomic.Uint32
	s := startServer(t, func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if calls.Add(1) == 1 {
			return nil, errOverloaded
		}
		if r.GetReport() {
			counted.Add(r.GetHits())
		}
		return allow(ctx, r)
	})
	a := client.NewAsync(dialWith(t, []string{s.addr}, client.WithTimeout(time.Minute)), client.AsyncOptions{OnError: func(err error) { t.Error(err) }})
	defer func() { _ = a.Close() }()
	if _, err := a.Check(t.Context(), client.Request{Domain: "shop", Hits: 7}); err != nil {
		t.Fatal(err)
	}
	poll.Eventually(t, "the hits to be counted", poll.True(func() bool { return counted.Load() == 7 }))
}
