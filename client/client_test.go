package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/suite"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestMain(m *testing.M) {
	if settings := os.Getenv(callerVariable); settings == "" {
		suite.Main(m)
	} else if passed, err := runCaller(settings); err != nil {
		fmt.Print(err)
	} else {
		fmt.Print(passed)
	}
}

// dial returns a client with the default options.
func dial(t testing.TB, addrs ...string) *client.Client {
	t.Helper()
	return dialWith(t, addrs)
}

func dialWith(t testing.TB, addrs []string, options ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New(addrs, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// A refusingListener is a listener that closes every new connection until open is set.
type refusingListener struct {
	net.Listener
	open atomic.Bool
}

func (d *refusingListener) Accept() (net.Conn, error) {
	for {
		conn, err := d.Listener.Accept()
		if err != nil || d.open.Load() {
			return conn, err
		}
		_ = conn.Close()
	}
}

func TestCheckCarriesEverything(t *testing.T) { bubble.Run(t, testCheckCarriesEverything) }

func testCheckCarriesEverything(t *testing.T) {
	var got *weirv1.CheckRequest
	s := startServer(t, func(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		got = r
		return &weirv1.CheckResponse{
			Allowed: true, Reason: weirv1.Reason_REASON_OK, Policy: "client-rate", LimitName: "day", Algorithm: weirv1.Algorithm_ALGORITHM_SLIDING_WINDOW,
			Limit: 10000, Remaining: 7, Reset_: 102413.5, RetryAfter: 0, Wait: 0.25, PolicyVersion: 9,
			Degraded: true, DegradedReason: weirv1.DegradedReason_DEGRADED_REASON_OWN_RIGHT,
			Others: []*weirv1.LimitStatus{{
				Policy: "exports", LimitName: "1", Algorithm: weirv1.Algorithm_ALGORITHM_CONCURRENCY, Limit: 2, Mode: weirv1.Mode_MODE_SHADOW, RetryAfter: -1, Permit: []byte("p"),
			}},
		}, nil
	})
	c := dial(t, s.addr)
	v, err := c.Check(t.Context(), client.Request{
		Domain: "shop", Hits: 3, Peek: true, Attributes: []client.Attribute{client.Attr("client", "acme"), client.Attr("tier", "")},
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(got.GetAttributes()) != 1 || got.GetAttributes()[0].GetValue() != "acme" || got.GetDomain() != "shop" || got.GetHits() != 3 || !got.GetPeek() {
		t.Errorf("the node got %v; want client=acme alone, for an attribute without a value is none", got)
	}
	want := client.Verdict{
		LimitStatus: client.LimitStatus{
			Allowed: true, Policy: "client-rate", LimitName: "day", Algorithm: "sliding_window", Limit: 10000, Remaining: 7,
			Reset: 102413500 * time.Millisecond, Wait: 250 * time.Millisecond, Degraded: true, DegradedReason: "own_right",
		},
		Reason: client.OK, PolicyVersion: 9,
		Others: []client.LimitStatus{{Policy: "exports", LimitName: "1", Algorithm: "concurrency", Limit: 2, RetryAfter: client.Never, Shadow: true, Permit: client.Permit("p")}},
	}
	if !reflect.DeepEqual(v, want) {
		t.Errorf("verdict\n%+v, want\n%+v", v, want)
	}
	if held := v.Permits(); len(held) != 1 || !bytes.Equal(held[0], []byte("p")) {
		t.Errorf("permits %q, want that of exports", held)
	}
}

func TestRetryAfterIsNeverEarly(t *testing.T) { bubble.Run(t, testRetryAfterIsNeverEarly) }

func testRetryAfterIsNeverEarly(t *testing.T) {
	for _, row := range []struct {
		seconds float64
		want    time.Duration
	}{
		{0, 0},
		{0.1, 100 * time.Millisecond},
		{1.000001, 1000001 * time.Microsecond},
		{31.2, 31200 * time.Millisecond},
		{1e-9, time.Microsecond}, // finer than the protocol promises
		{86399.999999, 86399999999 * time.Microsecond},
		{-1, client.Never},
		{1e12, math.MaxInt64},
	} {
		s := startServer(t, answer(&weirv1.CheckResponse{Reason: weirv1.Reason_REASON_LIMITED, RetryAfter: row.seconds}))
		v, err := dial(t, s.addr).Check(t.Context(), client.Request{Domain: "d"})
		if err != nil || v.RetryAfter != row.want {
			t.Errorf("retry_after %v s = %v (%v), want %v", row.seconds, v.RetryAfter, err, row.want)
		}
	}
}

func TestFailover(t *testing.T) {
	unavailable := status.Error(codes.Unavailable, "starting")
	bubble.Subtest(t, "first address refuses connections", func(t *testing.T) {
		s := startServer(t, allow)
		c := dial(t, deadAddr(t), s.addr)
		for range 3 {
			if ok, err := c.Allow(t.Context(), "d", client.Attr("user", "1")); !ok || err != nil {
				t.Fatalf("Allow = %v, %v; want the second address to answer", ok, err)
			}
		}
		if n, _ := s.counts(); n != 3 {
			t.Errorf("%d checks at the second address, want 3", n)
		}
	})
	bubble.Subtest(t, "first address keeps silent", func(t *testing.T) {
		s := startServer(t, allow)
		c := dial(t, silentAddr(t), s.addr)
		if ok, err := c.Allow(t.Context(), "d"); !ok || err != nil {
			t.Fatalf("Allow = %v, %v; want the second address to answer within the deadline", ok, err)
		}
	})
	bubble.Subtest(t, "the one that answered is asked first", func(t *testing.T) {
		a, b := startServer(t, refuse(unavailable)), startServer(t, allow)
		c := dial(t, a.addr, b.addr)
		for range 3 {
			if ok, err := c.Allow(t.Context(), "d"); !ok || err != nil {
				t.Fatalf("Allow = %v, %v", ok, err)
			}
		}
		if n, _ := a.counts(); n != 1 {
			t.Errorf("%d checks at the address that is unavailable, want 1", n)
		}
	})
	bubble.Subtest(t, "also if it found the request wrong", func(t *testing.T) {
		a, b := startServer(t, refuse(unavailable)), startServer(t, refuse(status.Error(codes.InvalidArgument, "domain: is wrong")))
		c := dial(t, a.addr, b.addr)
		for range 3 {
			if _, err := c.Allow(t.Context(), "d"); status.Code(err) != codes.InvalidArgument {
				t.Fatalf("error %v, want INVALID_ARGUMENT", err)
			}
		}
		if n, _ := a.counts(); n != 1 {
			t.Errorf("%d checks at the address that is unavailable, want 1", n)
		}
	})
	bubble.Subtest(t, "each address once", func(t *testing.T) {
		a, b, gone := startServer(t, refuse(unavailable)), startServer(t, refuse(unavailable)), deadAddr(t)
		_, err := dial(t, a.addr, gone, b.addr).Allow(t.Context(), "d")
		if !errors.Is(err, client.ErrNoNode) || status.Code(err) != codes.Unavailable {
			t.Errorf("error %v, want ErrNoNode with status UNAVAILABLE", err)
		}
		for _, addr := range []string{a.addr, gone, b.addr} {
			if err == nil || strings.Count(err.Error(), addr+": rpc error") != 1 {
				t.Errorf("error %v, want %s in it once", err, addr)
			}
		}
		if strings.Contains(err.Error(), "\n") {
			t.Errorf("error %q, want one line", err)
		}
		na, _ := a.counts()
		nb, _ := b.counts()
		if na != 1 || nb != 1 {
			t.Errorf("%d and %d attempts, want 1 each", na, nb)
		}
	})
	bubble.Subtest(t, "a wrong request is wrong everywhere", func(t *testing.T) {
		a, b := startServer(t, refuse(status.Error(codes.InvalidArgument, "domain: is empty"))), startServer(t, allow)
		_, err := dial(t, a.addr, b.addr).Check(t.Context(), client.Request{})
		if status.Code(err) != codes.InvalidArgument || errors.Is(err, client.ErrNoNode) {
			t.Errorf("error %v, want INVALID_ARGUMENT alone", err)
		}
		if n, _ := b.counts(); n != 0 {
			t.Errorf("%d checks at the second address, want none", n)
		}
	})
	bubble.Subtest(t, "a node that comes back is found", func(t *testing.T) {
		l, err := netstack.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		refusing := &refusingListener{Listener: l}
		c := dial(t, serveOn(t, refusing, allow).addr)
		if _, err := c.Allow(t.Context(), "d"); !errors.Is(err, client.ErrNoNode) {
			t.Fatalf("error %v, want ErrNoNode", err)
		}
		refusing.open.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		for {
			ok, err := c.Allow(ctx, "d")
			if ok {
				return
			}
			if ctx.Err() != nil {
				t.Fatalf("not found again: %v", err)
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
}

func TestDeadline(t *testing.T) {
	hang := func(ctx context.Context, _ *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		<-ctx.Done()
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	bubble.Subtest(t, "of the caller", func(t *testing.T) {
		c := dial(t, startServer(t, hang).addr)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err := c.Check(ctx, client.Request{Domain: "d"})
		if !errors.Is(err, client.ErrNoNode) || status.Code(err) != codes.DeadlineExceeded {
			t.Errorf("error %v, want ErrNoNode with status DEADLINE_EXCEEDED", err)
		}
	})
	bubble.Subtest(t, "of the client", func(t *testing.T) {
		left := make(chan time.Duration, 1)
		s := startServer(t, func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
			deadline, _ := ctx.Deadline()
			left <- time.Until(deadline)
			return allow(ctx, r)
		})
		c := dialWith(t, []string{s.addr})
		if _, err := c.CheckBatch(t.Context(), make([]client.Request, 1)); err != nil {
			t.Fatal(err)
		}
		if d := <-left; d <= 0 || d > client.DefaultTimeout {
			t.Errorf("the node was told %v, want at most %v", d, client.DefaultTimeout)
		}
	})
	bubble.Subtest(t, "cancelled", func(t *testing.T) {
		b := startServer(t, allow)
		ctx, cancel := context.WithCancel(t.Context())
		a := startServer(t, func(own context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
			cancel()
			return hang(own, r)
		})
		_, err := dial(t, a.addr, b.addr).Check(ctx, client.Request{Domain: "d"})
		if !errors.Is(err, context.Canceled) || errors.Is(err, client.ErrNoNode) {
			t.Errorf("error %v, want context.Canceled and no other", err)
		}
		if n, _ := b.counts(); n != 0 {
			t.Errorf("%d checks at the second address, want none", n)
		}
	})
}

func TestCheckBatch(t *testing.T) { bubble.Run(t, testCheckBatch) }

func testCheckBatch(t *testing.T) {
	s := startServer(t, func(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if r.GetDomain() == "" {
			return &weirv1.CheckResponse{Error: &weirv1.ItemError{Code: int32(codes.InvalidArgument), Field: "domain", Message: "is empty"}}, nil
		}
		return &weirv1.CheckResponse{Allowed: r.GetHits() < 2}, nil
	})
	c := dial(t, deadAddr(t), s.addr)
	got, err := c.CheckBatch(t.Context(), []client.Request{{Domain: "d"}, {}, {Domain: "d", Hits: 2}})
	if err != nil {
		t.Fatal(err)
	}
	if len(got) != 3 || !got[0].Allowed || got[0].Err != nil || got[2].Allowed || got[2].Err != nil {
		t.Errorf("verdicts %+v, want yes, error, no", got)
	}
	if err := got[1].Err; status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "domain: is empty") {
		t.Errorf("error of the second: %v, want INVALID_ARGUMENT that names the field", err)
	}
}

func TestRelease(t *testing.T) { bubble.Run(t, testRelease) }

func testRelease(t *testing.T) {
	s := startServer(t, allow)
	c := dial(t, deadAddr(t), s.addr)
	if n, err := c.Release(t.Context(), client.Permit("a"), client.Permit("b")); n != 2 || err != nil {
		t.Errorf("Release = %d, %v; want 2", n, err)
	}
	if n, err := c.Release(t.Context()); n != 0 || err != nil {
		t.Errorf("Release of nothing = %d, %v", n, err)
	}
	if _, released := s.counts(); len(released) != 2 || string(released[0]) != "a" || string(released[1]) != "b" {
		t.Errorf("released %q, want a and b", released)
	}
}

// An answer grows beyond what gRPC takes by default.
func TestLargeAnswer(t *testing.T) { bubble.Run(t, testLargeAnswer) }

func testLargeAnswer(t *testing.T) {
	name := strings.Repeat("n", 64)
	full := &weirv1.CheckResponse{Allowed: true, Policy: name, LimitName: name}
	for range 4 {
		full.Others = append(full.Others, &weirv1.LimitStatus{Allowed: true, Policy: name, LimitName: name})
	}
	s := startServer(t, answer(full))
	c := dial(t, s.addr)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	got, err := c.CheckBatch(ctx, make([]client.Request, 10_000))
	if err != nil || len(got) != 10_000 || len(got[9_999].Others) != 4 {
		t.Fatalf("%d verdicts, %v; want 10,000 with the status of five limits each", len(got), err)
	}
}

func TestDial(t *testing.T) { bubble.Run(t, testDial) }

func testDial(t *testing.T) {
	if _, err := client.Dial(); !errtest.Contains(err, "no address") {
		t.Errorf("Dial without an address succeeded, or the error is wrong: %v", err)
	}
	if _, err := client.New([]string{"127.0.0.1:1"}, client.WithTimeout(0)); !errtest.Contains(err, "timeout 0s is not positive") {
		t.Errorf("New with a timeout of 0 succeeded, or the error is wrong: %v", err)
	}
	s := startServer(t, allow)
	c, err := client.DialContext(t.Context(), []string{deadAddr(t), s.addr}, client.WithTimeout(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	if ok, err := c.Allow(t.Context(), "d"); !ok || err != nil {
		t.Errorf("Allow = %v, %v", ok, err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if _, err := c.Allow(t.Context(), "d"); !errtest.Contains(err, "the client is closed") {
		t.Errorf("Allow after Close succeeded, or the error is wrong: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := client.DialContext(ctx, []string{deadAddr(t)}); !errors.Is(err, client.ErrNoNode) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("DialContext of a dead address: %v, want ErrNoNode and the context's error", err)
	}
}
