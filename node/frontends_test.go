package node_test

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/redis/go-redis/v9"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A frontEnd asks for one hit of a user and reports whether it was admitted.
type frontEnd struct {
	name string
	ask  func(user string) (bool, error)
}

// frontEnds returns each way to ask a cluster. They ask different nodes.
func frontEnds(t *testing.T, c *nodetest.Cluster) []frontEnd {
	t.Helper()
	status := func(resp *http.Response, err error) (bool, error) {
		if err != nil {
			return false, err
		}
		defer func() { _ = resp.Body.Close() }()
		if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusTooManyRequests {
			return false, fmt.Errorf("status %s", resp.Status)
		}
		return resp.StatusCode == http.StatusOK, nil
	}
	at := func(i int) string { return c.Nodes[i%len(c.Nodes)].Addresses().GRPC }
	sdk, err := client.New([]string{at(1)}, client.WithTimeout(poll.Patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sdk.Close() })
	redisClient := redis.NewClient(&redis.Options{Addr: c.Nodes[2].Addresses().RESP, Dialer: netstack.Dialer()})
	t.Cleanup(func() { _ = redisClient.Close() })
	envoy := rlsv3.NewRateLimitServiceClient(c.Nodes[1].Conn)

	service := bubble.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(service.Close)
	upstream, err := url.Parse(service.URL)
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.New(proxy.Config{Upstream: upstream, Checker: sdk, Domain: "shop", Attributes: []proxy.Attribute{{Name: "user", Header: "X-User"}}})
	if err != nil {
		t.Fatal(err)
	}
	before := bubble.NewServer(p)
	t.Cleanup(before.Close)

	return []frontEnd{
		{"gRPC", func(user string) (bool, error) {
			r, err := c.Nodes[0].Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: user}}})
			return r.GetAllowed(), err
		}},
		{"the Go client", func(user string) (bool, error) {
			v, err := sdk.Check(t.Context(), client.Request{Domain: "shop", Attributes: []client.Attribute{client.Attr("user", user)}})
			return v.Allowed, err
		}},
		{"/v1/check", func(user string) (bool, error) {
			body := fmt.Sprintf(`{"domain":"shop","attributes":{"user":%q}}`, user)
			resp, err := http.Post("http://"+c.Nodes[2].Addresses().HTTP+"/v1/check", "application/json", bytes.NewReader([]byte(body)))
			if err != nil {
				return false, err
			}
			defer func() { _ = resp.Body.Close() }()
			var b bytes.Buffer
			_, err = b.ReadFrom(resp.Body)
			return bytes.Contains(b.Bytes(), []byte(`"allowed":true`)), err
		}},
		{"/v1/decide", func(user string) (bool, error) {
			return status(http.Get("http://" + c.Nodes[0].Addresses().HTTP + "/v1/decide?domain=shop&attr.user=" + user))
		}},
		{"Envoy", func(user string) (bool, error) {
			r, err := envoy.ShouldRateLimit(t.Context(), &rlsv3.RateLimitRequest{Domain: "shop", Descriptors: []*ratelimitv3.RateLimitDescriptor{
				{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "user", Value: user}}},
			}})
			return r.GetOverallCode() == rlsv3.RateLimitResponse_OK, err
		}},
		{"RESP", func(user string) (bool, error) {
			n, err := redisClient.Do(t.Context(), "WEIR.CHECK", "shop", 1, "user", user).Int64Slice()
			return len(n) == 5 && n[0] == 0, err
		}},
		{"the proxy", func(user string) (bool, error) {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, before.URL, nil)
			if err != nil {
				return false, err
			}
			r.Header.Set("X-User", user)
			return status(http.DefaultClient.Do(r))
		}},
	}
}

// A key that is used up through one front end is denied through every other, and all of them at
// once admit exactly the limit.
func TestOneCountBehindAllFrontEnds(t *testing.T) { bubble.Run(t, testOneCountBehindAllFrontEnds) }

func testOneCountBehindAllFrontEnds(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], "domain: shop\npolicies:\n  - {name: user, key: [user], limits: [{algorithm: fixed_window, rate: 40/366d}]}\n")
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	all := frontEnds(t, c)
	ask := func(f frontEnd, user string) bool {
		t.Helper()
		allowed, err := f.ask(user)
		if err != nil {
			t.Errorf("%s: %v", f.name, err)
		}
		return allowed
	}
	for i, first := range all {
		user := fmt.Sprint("user-", i)
		for n := range 40 {
			if !ask(first, user) {
				t.Fatalf("%s was denied after %d of 40", first.name, n)
			}
		}
		for _, other := range all {
			if ask(other, user) {
				t.Errorf("used up through %s, %s still admits", first.name, other.name)
			}
		}
	}
	var admitted atomic.Int64
	var wg sync.WaitGroup
	for _, f := range all {
		wg.Go(func() {
			for range 20 {
				if ask(f, "everyone") {
					admitted.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if n := admitted.Load(); n != 40 {
		t.Errorf("all at once were admitted %d times, want 40", n)
	}
}

// Buckets of inline limits move with their debt and their refunds when their owner leaves.
func TestInlineBucketsMove(t *testing.T) { bubble.Run(t, testInlineBucketsMove) }

func testInlineBucketsMove(t *testing.T) {
	const keys, day = 40, 24 * 60 * 60
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], tenADay)
	each := func(r *weirv1.CheckRequest, retryDays float64) {
		t.Helper()
		for key := range keys {
			r.Domain, r.Limit = "shop", &weirv1.InlineLimit{
				Name: "n", Key: []byte{byte(key)}, Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 1, Period: day, Burst: 5,
			}
			ctx, cancel := context.WithTimeout(t.Context(), poll.Patience)
			v, err := c.Nodes[0].Limiter.Check(ctx, r)
			cancel()
			if err != nil || retryDays > 0 && math.Round(v.GetRetryAfter()/day) != retryDays {
				t.Errorf("%v: %v, %v; want a retry after %v days", r, v, err, retryDays)
			}
		}
	}
	each(&weirv1.CheckRequest{Report: true, Hits: 10}, 0)
	each(&weirv1.CheckRequest{Refund: true, Hits: 2}, 0)
	c.Leave(c.Nodes[2])
	settled(t, c)
	each(&weirv1.CheckRequest{}, 4)
}
