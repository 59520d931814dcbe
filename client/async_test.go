package client_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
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
`

// startAsync returns an Async at a cluster of one node.
func startAsync(t *testing.T) (*client.Async, *client.Client, *nodetest.Cluster) {
	t.Helper()
	cluster := nodetest.Start(t, 1)
	if _, err := cluster.Nodes[0].Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: asyncPolicies}}}); err != nil {
		t.Fatal(err)
	}
	c, err := client.New([]string{cluster.Nodes[0].Addresses().GRPC}, client.WithTimeout(5*time.Second))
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

// Requests that pass before the first verdict are counted, and delay later ones.
func TestAsyncCountsWhatPassed(t *testing.T) {
	t.Parallel()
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
	if passed < 5 {
		t.Errorf("%d passed, want at least the 5 of the limit", passed)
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

func TestAsyncPermits(t *testing.T) {
	t.Parallel()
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

func TestAsyncWithoutNodes(t *testing.T) {
	t.Parallel()
	a, _, cluster := startAsync(t)
	cluster.Nodes[0].Kill()
	poll.Eventually(t, "the error of a report", func() error {
		if _, err := a.Check(t.Context(), ask("ann", "/free")); !errors.Is(err, client.ErrNoNode) {
			return fmt.Errorf("got %w", err)
		}
		return nil
	})
}

// BenchmarkAsync measures an answer from what is known.
func BenchmarkAsync(b *testing.B) {
	s := startServer(b, allow)
	c, err := client.Dial(s.addr)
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
