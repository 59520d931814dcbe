package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const asyncPolicies = `domain: site
policies:
  - name: few
    match: {path: /few/**}
    key: [client]
    limits: [{algorithm: token_bucket, rate: 5/1h}]
  - name: slots
    match: {path: /slots}
    key: []
    limits: [{algorithm: concurrency, permits: 1}]
  - name: many
    match: {path: /many/**}
    key: [client]
    limits:
      - {name: hits, algorithm: fixed_window, rate: 2000/366d}
      - {name: calls, algorithm: fixed_window, rate: 3000/366d, cost: 3}
      - {name: tokens, algorithm: fixed_window, rate: 100_000/366d, cost: {attribute: tokens}}
  - name: mail
    match: {path: /mail}
    key: [{client: [lower]}]
    limits: [{algorithm: token_bucket, rate: 3/1h}]
`

// startAsync returns an Async at a cluster of one node.
func startAsync(t *testing.T) (*client.Async, *client.Client, *nodetest.Cluster) {
	t.Helper()
	cluster := nodetest.Start(t, 1)
	if _, err := cluster.Nodes[0].Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: asyncPolicies}}}); err != nil {
		t.Fatal(err)
	}
	c, err := client.New([]string{cluster.Nodes[0].Addresses().GRPC})
	if err != nil {
		t.Fatal(err)
	}
	a := client.NewAsync(c, client.AsyncOptions{OnError: func(err error) { t.Log(err) }})
	t.Cleanup(func() {
		if err := errors.Join(a.Close(), c.Close()); err != nil {
			t.Error(err)
		}
	})
	return a, c, cluster
}

func ask(who, path string) client.Request {
	return client.Request{Domain: "site", Attributes: []client.Attribute{client.Attr("client", who), client.Attr("path", path)}}
}

// Requests that pass without a node are counted.
func TestAsyncCountsWhatPassed(t *testing.T) { bubble.Run(t, testAsyncCountsWhatPassed) }

func testAsyncCountsWhatPassed(t *testing.T) {
	a, c, _ := startAsync(t)
	passed := 0
	poll.Eventually(t, "a denial", func() error {
		v, err := a.Check(t.Context(), ask("ann", "/few/1"))
		if err != nil {
			t.Fatal(err)
		}
		if v.Allowed {
			passed++
			return errors.New("allowed")
		}
		if v.Policy != "few" || v.Limit != 5 || v.RetryAfter <= 0 {
			t.Errorf("the denial is %+v", v)
		}
		return nil
	})
	if passed != 5 {
		t.Errorf("%d passed, want the 5 of the limit", passed)
	}
	poll.Eventually(t, "the reports", func() error {
		peek := ask("ann", "/few/1")
		peek.Peek = true
		v, err := c.Check(t.Context(), peek)
		if err != nil {
			return err
		}
		// One hit comes back in 12 minutes: each that was too much delays the next by as long.
		if debt := time.Duration(passed-5+1) * 12 * time.Minute; v.RetryAfter < debt-time.Minute || v.RetryAfter > debt {
			return fmt.Errorf("retry after %v, want about %v for %d that passed", v.RetryAfter, debt, passed)
		}
		return nil
	})
	// Another path is no way around the limit, and another caller not concerned.
	for i := range 20 {
		if v, err := a.Check(t.Context(), ask("ann", fmt.Sprint("/few/other/", i))); err != nil || v.Allowed {
			t.Errorf("path %d: %+v, %v; want it denied", i, v, err)
		}
	}
	if v, err := a.Check(t.Context(), ask("bob", "/few/1")); err != nil || !v.Allowed {
		t.Errorf("another caller: %+v, %v", v, err)
	}
	if v, err := a.Check(t.Context(), ask("ann", "/free")); err != nil || !v.Allowed {
		t.Errorf("without a limit: %+v, %v", v, err)
	}
}

// One Async admits exactly the limit, whatever the paths and costs of concurrent requests, and the node counts all of it.
func TestAsyncIsExact(t *testing.T) { bubble.Run(t, testAsyncIsExact) }

func testAsyncIsExact(t *testing.T) {
	a, c, _ := startAsync(t)
	var passed, tokens atomic.Uint64
	var wg sync.WaitGroup
	for worker := range 8 {
		wg.Go(func() {
			for i := range 150 {
				r, cost := ask("ann", fmt.Sprint("/many/", worker*i%50)), uint64(1+i%7)
				r.Attributes = append(r.Attributes, client.Attr("tokens", fmt.Sprint(cost)))
				if v, err := a.Check(t.Context(), r); err != nil {
					t.Error(err)
				} else if v.Allowed {
					passed.Add(1)
					tokens.Add(cost)
				}
			}
		})
	}
	wg.Wait()
	peek := ask("ann", "/many/1")
	peek.Peek = true
	v, err := c.Check(t.Context(), peek)
	if err != nil || passed.Load() != 1000 {
		t.Fatalf("%d passed, want 1000; %v", passed.Load(), err)
	}
	if v.Remaining != 0 || v.Others[0].Remaining != 1000 || v.Others[1].Remaining != 100_000-tokens.Load() {
		t.Errorf("after %d tokens the node has %+v", tokens.Load(), v)
	}
}

// Far from a limit, and for a key's first request, an Async needs no node.
func TestAsyncDoesNotWait(t *testing.T) { bubble.Run(t, testAsyncDoesNotWait) }

func testAsyncDoesNotWait(t *testing.T) {
	o := newOutage(t)
	o.cluster.Apply(o.node, asyncPolicies)
	a := newAsync(t, o.local)
	for range 2 {
		if _, err := a.Check(t.Context(), ask("ann", "/many/1")); err != nil {
			t.Fatal(err)
		}
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel() // a request that asked a node would fail
	for i, who := range []string{"bob", "ann", "ann", "ann", "ann", "ann", "ann", "ann", "ann"} {
		if v, err := a.Check(ended, ask(who, fmt.Sprint("/many/", i))); err != nil || !v.Allowed {
			t.Errorf("request %d: got %+v, %v", i, v, err)
		}
	}
}

// Another spelling of a key that nodes normalise is no first request.
func TestAsyncAsksForNormalisedKeys(t *testing.T) { bubble.Run(t, testAsyncAsksForNormalisedKeys) }

func testAsyncAsksForNormalisedKeys(t *testing.T) {
	a, _, _ := startAsync(t)
	for i, who := range []string{"ann", "ann", "Ann", "aNn", "anN", "ANN"} {
		if v, err := a.Check(t.Context(), ask(who, "/mail")); err != nil || v.Allowed != (i < 3) {
			t.Errorf("request %d: got %+v, %v", i, v, err)
		}
	}
}

// A node that is too slow for the requests that wait frees no limit.
func TestAsyncAtASlowNode(t *testing.T) { bubble.Run(t, testAsyncAtASlowNode) }

func testAsyncAtASlowNode(t *testing.T) {
	var frozen atomic.Bool
	s := startServer(t, func(ctx context.Context, _ *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if frozen.Load() {
			<-ctx.Done()
		}
		return &weirv1.CheckResponse{
			Allowed: true, Policy: "p", Algorithm: weirv1.Algorithm_ALGORITHM_FIXED_WINDOW, Limit: 5, Remaining: 3, Window: 3600, Reset_: 3600,
			Description: describedAs(5, 3600),
		}, ctx.Err()
	})
	c, err := client.New([]string{s.addr}, client.WithTimeout(poll.Patience))
	if err != nil {
		t.Fatal(err)
	}
	a := client.NewAsync(c, client.AsyncOptions{OnError: func(error) {}})
	defer func() { _ = errors.Join(c.Close(), a.Close()) }() // the client first, since a report hangs
	client.SetAskTimeout(a, poll.Patience)
	passed := 0
	for i := range 12 {
		if i == 2 {
			frozen.Store(true)
			client.SetAskTimeout(a, 10*time.Millisecond)
		}
		if v, err := a.Check(t.Context(), ask("ann", "/")); err != nil || v.Allowed {
			passed++
		}
	}
	if passed != 5 {
		t.Errorf("%d passed, want the 2 before the node froze and the 3 that remained", passed)
	}
}

func TestAsyncPermits(t *testing.T) { bubble.Run(t, testAsyncPermits) }

func testAsyncPermits(t *testing.T) {
	a, _, _ := startAsync(t)
	var held []client.Permit
	poll.Eventually(t, "a permit", func() error {
		v, err := a.Check(t.Context(), ask("ann", "/slots"))
		if held = v.Permits(); err != nil || len(held) == 0 {
			return fmt.Errorf("%+v, %w", v, err)
		}
		return nil
	})
	if v, err := a.Check(t.Context(), ask("ann", "/slots")); err != nil || v.Allowed {
		t.Errorf("while the permit is held: %+v, %v", v, err)
	}
	if n, err := a.Release(t.Context(), held...); n != 1 || err != nil {
		t.Errorf("released %d, %v", n, err)
	}
	if v, err := a.Check(t.Context(), ask("ann", "/slots")); err != nil || !v.Allowed {
		t.Errorf("after the release: %+v, %v", v, err)
	}
}

func TestAsyncWithoutNodes(t *testing.T) { bubble.Run(t, testAsyncWithoutNodes) }

func testAsyncWithoutNodes(t *testing.T) {
	a, _, cluster := startAsync(t)
	cluster.Nodes[0].Kill()
	poll.Eventually(t, "the error of a report", func() error {
		if _, err := a.Check(t.Context(), ask("ann", "/free")); !errors.Is(err, client.ErrNoNode) {
			return fmt.Errorf("got %w", err)
		}
		return nil
	})
}

// BenchmarkAsync measures a check far from its limit.
func BenchmarkAsync(b *testing.B) {
	cluster := nodetest.Start(b, 1)
	cluster.Apply(cluster.Nodes[0], "domain: site\npolicies: [{name: p, key: [client_ip], limits: [{algorithm: token_bucket, rate: 10_000_000_000/s}]}]")
	c, err := client.Dial(cluster.Nodes[0].Addresses().GRPC)
	if err != nil {
		b.Fatal(err)
	}
	a := client.NewAsync(c, client.AsyncOptions{})
	b.Cleanup(func() { _ = errors.Join(a.Close(), c.Close()) })
	r := client.Request{Domain: "site", Attributes: []client.Attribute{
		client.Attr("client_ip", "203.0.113.7"), client.Attr("method", "GET"), client.Attr("path", "/v1/orders/7"), client.Attr("host", "shop.example")}}
	b.ReportAllocs()
	for b.Loop() {
		if v, err := a.Check(b.Context(), r); err != nil || !v.Allowed {
			b.Fatal(v, err)
		}
	}
}
