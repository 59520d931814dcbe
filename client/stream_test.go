package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Checks of many callers share frames, and each caller gets the answer to its own check.
func TestCallersShareFrames(t *testing.T) { bubble.Run(t, testCallersShareFrames) }

func testCallersShareFrames(t *testing.T) {
	s := startServer(t, func(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		return &weirv1.CheckResponse{Allowed: true, Remaining: uint64(r.GetHits())}, nil
	})
	c := dial(t, s.addr)
	const callers, each = 64, 50
	var wg sync.WaitGroup
	for i := range callers {
		wg.Go(func() {
			for k := range each {
				hits := uint32(1 + i*each + k)
				v, err := c.Check(t.Context(), client.Request{Domain: "d", Hits: hits})
				if err != nil || v.Remaining != uint64(hits) {
					t.Errorf("the answer to %d hits is %d, %v", hits, v.Remaining, err)
					return
				}
			}
		})
	}
	wg.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checks != callers*each || s.frames > s.checks/4 {
		t.Errorf("%d checks in %d frames, want %d in a quarter of that at most", s.checks, s.frames, callers*each)
	}
}

// A check that waits for something slow at the node does not hold back those of later frames.
func TestSlowCheckDelaysNoOther(t *testing.T) { bubble.Run(t, testSlowCheckDelaysNoOther) }

func testSlowCheckDelaysNoOther(t *testing.T) {
	gate, arrived := make(chan struct{}), make(chan struct{})
	s := startServer(t, func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if r.GetDomain() == "slow" {
			close(arrived)
			<-gate
		}
		return allow(ctx, r)
	})
	c := dial(t, s.addr)
	slow := make(chan error, 1)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	go func() {
		_, err := c.Allow(ctx, "slow")
		slow <- err
	}()
	<-arrived
	for range 100 {
		if ok, err := c.Allow(ctx, "d"); !ok || err != nil {
			t.Fatalf("Allow beside a slow check = %v, %v", ok, err)
		}
	}
	close(gate)
	if err := <-slow; err != nil {
		t.Error(err)
	}
}

// A frozen node costs the calls of one moment some time; those after it pass it over until it
// answers again.
func TestFrozenNodeIsPassedOver(t *testing.T) { bubble.Run(t, testFrozenNodeIsPassedOver) }

func testFrozenNodeIsPassedOver(t *testing.T) {
	var frozen atomic.Bool
	frozen.Store(true)
	thaw := make(chan struct{})
	freeze := func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if frozen.Load() {
			select {
			case <-thaw:
			case <-ctx.Done():
			}
		}
		return allow(ctx, r)
	}
	a, b := startServer(t, freeze), startServer(t, allow)
	a.health = func(ctx context.Context) {
		if frozen.Load() {
			<-ctx.Done()
		}
	}
	c := dial(t, a.addr, b.addr)
	for i := range 20 {
		if ok, err := c.Allow(t.Context(), "d"); !ok || err != nil {
			t.Fatalf("call %d: %v, %v; want the other node to answer", i, ok, err)
		}
	}
	if n, _ := a.counts(); n != 1 {
		t.Errorf("%d checks at the frozen node, want 1", n)
	}
	alone := dialWith(t, []string{a.addr})
	if _, err := alone.Allow(t.Context(), "d"); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("error %v, want DEADLINE_EXCEEDED", err)
	}
	if _, err := alone.Allow(t.Context(), "d"); !errors.Is(err, client.ErrNoNode) || status.Code(err) != codes.Unavailable {
		t.Errorf("error %v, want ErrNoNode at once", err)
	}
	frozen.Store(false)
	close(thaw)
	eventually(t, "the node is asked again", func() bool {
		ok, _ := alone.Allow(t.Context(), "d")
		return ok
	})
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	poll.Eventually(t, what, poll.True(holds))
}

func TestRoundRobin(t *testing.T) { bubble.Run(t, testRoundRobin) }

func testRoundRobin(t *testing.T) {
	a, b := startServer(t, allow), startServer(t, allow)
	c, err := client.New([]string{a.addr, b.addr}, client.WithRoundRobin())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	for range 10 {
		if ok, err := c.Allow(t.Context(), "d"); !ok || err != nil {
			t.Fatal(ok, err)
		}
	}
	na, _ := a.counts()
	if nb, _ := b.counts(); na != 5 || nb != 5 {
		t.Errorf("%d and %d checks, want 5 each", na, nb)
	}
}

// A name stands for all its addresses, and is looked up again if they do not answer.
func TestNameWithSeveralAddresses(t *testing.T) { bubble.Run(t, testNameWithSeveralAddresses) }

func testNameWithSeveralAddresses(t *testing.T) {
	s := startServer(t, allow)
	_, port, _ := net.SplitHostPort(s.addr)
	var asked atomic.Int64
	lookUp := func(_ context.Context, host string) ([]string, error) {
		switch {
		case host != "weir.internal":
			return nil, fmt.Errorf("no such host %s", host)
		case asked.Add(1) == 1:
			return []string{"127.0.0.3", "127.0.0.2"}, nil // nothing listens there
		}
		return []string{"127.0.0.3", "127.0.0.1"}, nil
	}
	c, err := client.New([]string{"dns:///weir.internal:" + port}, client.WithLookUp(lookUp))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	_, err = c.Allow(t.Context(), "d")
	if got := len(client.NodeErrors(err)); got != 2 {
		t.Errorf("%d nodes were tried, want the 2 of the name: %v", got, err)
	}
	eventually(t, "the new address is found", func() bool {
		ok, _ := c.Allow(t.Context(), "d")
		return ok
	})
	unknown, err := client.New([]string{"dns:///nowhere:1"}, client.WithLookUp(lookUp), client.WithTimeout(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unknown.Close() }()
	if _, err := unknown.Allow(t.Context(), "d"); !errors.Is(err, client.ErrNoNode) {
		t.Errorf("error %v, want ErrNoNode", err)
	}
	if _, err := client.Dial("dns:///nowhere"); !errtest.Contains(err, "missing port") {
		t.Errorf("a name without a port is taken, or the error is wrong: %v", err)
	}
}

func TestNoAnswer(t *testing.T) { bubble.Run(t, testNoAnswer) }

func testNoAnswer(t *testing.T) {
	for mode, allowed := range map[client.FailMode]bool{client.FailOpen: true, client.FailClosed: false} {
		c, err := client.New([]string{deadAddr(t)}, client.WithNoAnswer(mode))
		if err != nil {
			t.Fatal(err)
		}
		v, err := c.Check(t.Context(), client.Request{Domain: "d"})
		if err != nil || v.Allowed != allowed || !v.Degraded || v.DegradedReason != "no_answer" {
			t.Errorf("mode %d: %+v, %v", mode, v, err)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}
