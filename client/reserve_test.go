package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// These tests ask real nodes.

const usagePolicies = `domain: shop
policies:
  - name: hour
    match: {kind: hour}
    key: [client]
    limits:
      - {algorithm: sliding_log, rate: 100/d}
  - name: slots
    match: {kind: slots}
    key: [client]
    limits:
      - {algorithm: concurrency, permits: 2, ttl: 60s}
  - name: pace
    match: {kind: pace}
    key: [client]
    limits:
      - {algorithm: token_bucket, rate: 20/s, burst: 1}
  - name: queue
    match: {kind: queue}
    key: [client]
    limits:
      - {algorithm: leaky_bucket, rate: 1/m, burst: 3}
`

// TestUsage tries what the client promises against three nodes, each subtest with keys of its
// own.
func TestUsage(t *testing.T) { bubble.Run(t, testUsage) }

func testUsage(t *testing.T) {
	cluster := nodetest.Start(t, 3, func(cfg *node.Config) { cfg.InlineLimits = false })
	cluster.Apply(cluster.Nodes[0], usagePolicies)
	addrs := make([]string, len(cluster.Nodes))
	for i, n := range cluster.Nodes {
		addrs[i] = n.Addresses().GRPC
	}
	c := dial(t, addrs...)
	request := func(kind, who string, hits uint32) client.Request {
		return client.Request{Domain: "shop", Hits: hits, Attributes: []client.Attribute{client.Attr("kind", kind), client.Attr("client", who)}}
	}
	left := func(t *testing.T, who string, want uint64) {
		t.Helper()
		r := request("hour", who, 1)
		r.Peek = true
		if v, err := c.Check(t.Context(), r); err != nil || v.Remaining != want {
			t.Errorf("%s has %d left, %v; want %d", who, v.Remaining, err, want)
		}
	}
	bubble.Step(t, "the versions of all nodes", func(t *testing.T) {
		poll.Eventually(t, "the first pings", func() error {
			r, err := weirv1.NewAdminClient(c.Conn()).ListMembers(t.Context(), &weirv1.ListMembersRequest{})
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range r.GetMembers() {
				if m.GetVersion() == "" {
					return fmt.Errorf("the version of %s is not known", m.GetNodeId())
				}
			}
			return nil
		})
	})
	bubble.Step(t, "one key from everywhere", func(t *testing.T) {
		var admitted atomic.Int64
		var wg sync.WaitGroup
		for _, addr := range addrs {
			one := dial(t, addr)
			for range 16 {
				wg.Go(func() {
					for range 20 { // 960 in all, for a limit of 100
						ok, err := one.Allow(t.Context(), "shop", client.Attr("kind", "hour"), client.Attr("client", "hot"))
						if err != nil {
							t.Error(err)
						} else if ok {
							admitted.Add(1)
						}
					}
				})
			}
		}
		wg.Wait()
		if admitted.Load() != 100 {
			t.Errorf("%d admitted, want 100", admitted.Load())
		}
	})
	bubble.Step(t, "several hits", func(t *testing.T) {
		for _, want := range []bool{true, false} {
			if ok, err := c.AllowN(t.Context(), 60, "shop", client.Attr("kind", "hour"), client.Attr("client", "bulk")); ok != want || err != nil {
				t.Errorf("AllowN(60) = %v, %v; want %v", ok, err, want)
			}
			left(t, "bulk", 40)
		}
	})
	bubble.Step(t, "reserve", func(t *testing.T) {
		r, err := c.Reserve(t.Context(), request("hour", "reserver", 70))
		if err != nil {
			t.Fatal(err)
		}
		left(t, "reserver", 30)
		if _, err := c.Reserve(t.Context(), request("hour", "reserver", 31)); !errors.Is(err, client.ErrDenied) {
			t.Errorf("error %v, want ErrDenied", err)
		}
		if err := r.Commit(t.Context(), 40); err != nil {
			t.Fatal(err)
		}
		if err := r.Cancel(t.Context()); !errors.Is(err, client.ErrSettled) {
			t.Errorf("error %v, want ErrSettled", err)
		}
		left(t, "reserver", 60)
		if r, err = c.Reserve(t.Context(), request("hour", "reserver", 60)); err != nil {
			t.Fatal(err)
		}
		if err := r.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		left(t, "reserver", 60)
	})
	bubble.Step(t, "report and refund", func(t *testing.T) {
		if v, err := c.Report(t.Context(), request("hour", "late", 130)); err != nil || !v.Allowed || v.Remaining != 0 {
			t.Errorf("report: %+v, %v; want it allowed and nothing left", v, err)
		}
		if v, err := c.Refund(t.Context(), request("hour", "late", 80)); err != nil || !v.Allowed {
			t.Errorf("refund: %+v, %v", v, err)
		}
		left(t, "late", 50)
	})
	bubble.Step(t, "together", func(t *testing.T) {
		a, b := request("hour", "left", 60), request("hour", "right", 60)
		if ok, v, err := c.CheckTogether(t.Context(), a, b); !ok || len(v) != 2 || err != nil {
			t.Fatal(ok, v, err)
		}
		b.Hits = 10
		ok, v, err := c.CheckTogether(t.Context(), a, b)
		if ok || err != nil || len(v) != 2 || v[0].Allowed || !v[1].Allowed {
			t.Errorf("%v, %+v, %v; want the first refused", ok, v, err)
		}
		left(t, "right", 40)
		if _, _, err := c.CheckTogether(t.Context(), a, client.Request{Domain: "\xff"}); !errtest.Contains(err, "domain: is not valid UTF-8") {
			t.Errorf("a set with a malformed request was decided, or the error is wrong: %v", err)
		}
	})
	bubble.Step(t, "acquire", func(t *testing.T) {
		first, err := c.Acquire(t.Context(), request("slots", "worker", 1))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Acquire(t.Context(), request("slots", "worker", 1)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Acquire(t.Context(), request("slots", "worker", 1)); !errors.Is(err, client.ErrDenied) {
			t.Errorf("error %v, want ErrDenied", err)
		}
		if err := errors.Join(first.Release(), first.Release()); err != nil {
			t.Error(err)
		}
		if _, err := c.Acquire(t.Context(), request("slots", "worker", 1)); err != nil {
			t.Errorf("after a release: %v", err)
		}
	})
	bubble.Step(t, "wait", func(t *testing.T) {
		began := time.Now()
		for range 5 { // the first at once, then one each 50 ms
			if v, err := c.Wait(t.Context(), request("pace", "patient", 1)); err != nil || !v.Allowed {
				t.Fatal(v, err)
			}
		}
		if took := time.Since(began); took < 200*time.Millisecond {
			t.Errorf("five at 20/s after %v, want 200ms or more", took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := c.Check(t.Context(), request("hour", "spent", 100)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Wait(ctx, request("hour", "spent", 1)); !errors.Is(err, client.ErrDenied) || !strings.Contains(err.Error(), "deadline would pass") {
			t.Errorf("error %v; there is room in a day, after the deadline: want ErrDenied at once", err)
		}
		denied, ok := errors.AsType[*client.DeniedError](second(c.Wait(ctx, request("hour", "spent", 101))))
		if !ok || denied.Verdict.RetryAfter != client.Never {
			t.Errorf("101 of 100: %v, want a denial for ever", denied)
		}
	})
	bubble.Step(t, "wait for a turn", func(t *testing.T) {
		if _, err := c.Check(t.Context(), request("queue", "caller", 1)); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if _, err := c.Wait(ctx, request("queue", "caller", 1)); !errors.Is(err, client.ErrDenied) {
			t.Errorf("error %v; its turn is in a minute, after the deadline: want ErrDenied at once", err)
		}
		v, err := c.Check(t.Context(), request("queue", "caller", 1))
		if err != nil || v.Wait > time.Minute {
			t.Errorf("the next one's turn is in %v, %v; want the place given back", v.Wait, err)
		}
	})
	bubble.Step(t, "limits of requests are refused by name", func(t *testing.T) {
		_, err := c.Check(t.Context(), client.Request{Domain: "shop", Limit: &client.Limit{Name: "n", Key: []byte("k"), Algorithm: "fixed_window", Count: 1, Period: time.Hour}})
		if err == nil || !strings.Contains(err.Error(), "inline_limits") {
			t.Errorf("error %v, want one that names inline_limits", err)
		}
	})
}

func second[A, B any](_ A, b B) B { return b }

// Each reservation is settled at most once: its hits may stay taken, but never come back
// twice.
func TestSettleOnce(t *testing.T) { bubble.Run(t, testSettleOnce) }

func testSettleOnce(t *testing.T) {
	cluster := nodetest.Start(t, 3)
	cluster.Apply(cluster.Nodes[0], usagePolicies)
	var addrs []string
	for _, n := range cluster.Nodes {
		addrs = append(addrs, n.Addresses().GRPC)
	}
	c := dial(t, addrs...)
	const keys, callers = 20, 8
	var taken [keys]atomic.Int64 // that must count at least: committed without an error, and lost ones whole
	var wg sync.WaitGroup
	half := make(chan struct{})
	var done atomic.Int64
	for i := range callers {
		wg.Go(func() {
			for k := range 40 {
				key := (i + k) % keys
				r, err := c.Reserve(t.Context(), client.Request{Domain: "shop", Hits: 3, Attributes: []client.Attribute{client.Attr("kind", "hour"), client.Attr("client", fmt.Sprint(key))}})
				if err == nil {
					if r.Verdict.Degraded {
						t.Error("a planned leave has degraded a reservation")
					}
					err = r.Commit(t.Context(), 1)
					taken[key].Add(1)
				}
				if err != nil && !errors.Is(err, client.ErrDenied) && !errors.Is(err, client.ErrNoNode) && !errors.Is(err, client.ErrUnknownOutcome) {
					t.Error(err)
				}
				if done.Add(1) == callers*20 {
					close(half)
				}
			}
		})
	}
	<-half
	// The node that is asked goes the planned way, so that its counts are moved and none is lost.
	cluster.Leave(cluster.Nodes[0])
	wg.Wait()
	for key := range taken {
		v, err := c.Check(t.Context(), client.Request{Domain: "shop", Peek: true, Attributes: []client.Attribute{client.Attr("kind", "hour"), client.Attr("client", fmt.Sprint(key))}})
		if err != nil {
			t.Fatal(err)
		}
		if used := int64(v.Limit - v.Remaining); used < taken[key].Load() {
			t.Errorf("key %d: %d hits count, want at least the %d that were committed: some came back twice", key, used, taken[key].Load())
		}
	}
}

// startSpare starts a server that allows all, and counts its calls. It leaves out cancels by id, which a client sends
// in the background after a reservation of unknown outcome.
func startSpare(t *testing.T) (*server, *atomic.Int64) {
	t.Helper()
	calls := new(atomic.Int64)
	return startServer(t, func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		cancels := r.GetReserve() && r.GetRefund()
		if !cancels {
			calls.Add(1)
		}
		return allow(ctx, r)
	}), calls
}

// A call passes over a node that cannot be reached. It is not repeated after a node has read it and died.
func TestNeverSentTwice(t *testing.T) { bubble.Run(t, testNeverSentTwice) }

func testNeverSentTwice(t *testing.T) {
	r := ask("ann", "/")
	for name, call := range map[string]func(*client.Client) error{
		"reserve": func(c *client.Client) error { return second(c.Reserve(t.Context(), r)) },
		"report":  func(c *client.Client) error { return second(c.Report(t.Context(), r)) },
		"refund":  func(c *client.Client) error { return second(c.Refund(t.Context(), r)) },
	} {
		read, hasRead := context.WithCancel(t.Context())
		dying := startServer(t, func(ctx context.Context, _ *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
			hasRead()
			<-ctx.Done()
			return &weirv1.CheckResponse{Allowed: true, Reservation: []byte("r")}, nil
		})
		context.AfterFunc(read, dying.grpc.Stop)
		spare, repeats := startSpare(t)
		c := dial(t, deadAddr(t), dying.addr, spare.addr)
		err := call(c)
		if again := repeats.Load(); !errors.Is(err, client.ErrUnknownOutcome) || again != 0 {
			t.Errorf("%s: error %v, repeated %d times; want ErrUnknownOutcome and 0", name, err, again)
		}
		if err := call(c); err != nil {
			t.Errorf("the next %s: %v", name, err)
		}
	}
}

// A node that sheds a reservation has not counted it, so the next node is asked.
func TestShedReserveFailsOver(t *testing.T) { bubble.Run(t, testShedReserveFailsOver) }

func testShedReserveFailsOver(t *testing.T) {
	c := dial(t, startServer(t, refuse(status.Error(codes.Unavailable, "starting"))).addr, startServer(t, allow).addr)
	if _, err := c.Reserve(t.Context(), ask("ann", "/")); err != nil {
		t.Error(err)
	}
}

func TestInlineLimit(t *testing.T) { bubble.Run(t, testInlineLimit) }

func testInlineLimit(t *testing.T) {
	c := dial(t, apitest.Open(t, apitest.Shop).Addr)
	for i, step := range []struct {
		key   string
		retry time.Duration // 0 if it is allowed
	}{{"a", 0}, {"a", 0}, {"a", 15 * time.Minute}, {"b", 0}} {
		limit := &client.Limit{Name: "n", Key: []byte(step.key), Algorithm: "token_bucket", Count: 4, Period: time.Hour, Burst: 2}
		v, err := c.Check(t.Context(), client.Request{Domain: "shop", Limit: limit})
		if err != nil || v.Allowed != (step.retry == 0) || v.RetryAfter != step.retry || v.Policy != "_inline" || v.LimitName != "n" {
			t.Errorf("step %d: %+v, %v; want limit _inline/n and a retry after %v", i, v, err, step.retry)
		}
	}
}

func TestAnchor(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := dial(t, apitest.Open(t, apitest.Shop).Addr)
		check := func(algorithm, anchor string) (client.Verdict, error) {
			limit := &client.Limit{Name: "n", Key: []byte(anchor + "."), Algorithm: algorithm, Count: 1, Period: 1000 * time.Hour, Anchor: anchor}
			return c.Check(t.Context(), client.Request{Domain: "shop", Limit: limit})
		}
		for _, anchor := range []string{"", "first_hit"} {
			v, err := check("fixed_window", anchor)
			if whole := v.Reset == 1000*time.Hour; err != nil || !v.Allowed || whole != (anchor != "") {
				t.Errorf("anchor %q: got a reset of %v, %v", anchor, v.Reset, err)
			}
		}
		for _, bad := range [][2]string{{"sliding_window", "first_hit"}, {"fixed_window", "first"}} {
			if _, err := check(bad[0], bad[1]); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "limit.anchor") {
				t.Errorf("%v: got %v, want an error of limit.anchor", bad, err)
			}
		}
	})
}

// A leavingNode ends each stream after its first batch, as a node does that stops.
type leavingNode struct {
	weirv1.UnimplementedLimiterServer
}

func (leavingNode) CheckStream(stream grpc.BidiStreamingServer[weirv1.CheckStreamRequest, weirv1.CheckStreamResponse]) error {
	if _, err := stream.Recv(); err != nil {
		return err
	}
	stream.SetTrailer(metadata.Pairs(weirv1.UndecidedTrailer, "true"))
	return status.Error(codes.Unavailable, "the node is leaving")
}

func TestUndecidedReserveFailsOver(t *testing.T) { bubble.Run(t, testUndecidedReserveFailsOver) }

func testUndecidedReserveFailsOver(t *testing.T) {
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	weirv1.RegisterLimiterServer(server, leavingNode{})
	var serving sync.WaitGroup
	defer serving.Wait()
	defer server.Stop()
	serving.Go(func() { _ = server.Serve(l) }) // ends with Stop
	c := dial(t, l.Addr().String(), startServer(t, allow).addr)
	if _, err := c.Reserve(t.Context(), ask("ann", "/")); err != nil {
		t.Error(err)
	}
}
