package proxy_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// With an Async the limit passes, and then nothing.
func TestAsync(t *testing.T) { bubble.Run(t, testAsync) }

func testAsync(t *testing.T) {
	s := start(t, 1, func(http.ResponseWriter, *http.Request) {}, func(cfg *proxy.Config) {
		async := client.NewAsync(cfg.Checker.(*client.Client), client.AsyncOptions{})
		t.Cleanup(func() { _ = async.Close() }) // it has no error
		cfg.Checker = async
	})
	passed := 0
	poll.Eventually(t, "a denial", func() error {
		if resp, _ := s.get(t, "/async"); resp.StatusCode != http.StatusTooManyRequests {
			passed++
			return fmt.Errorf("status %d", resp.StatusCode)
		}
		return nil
	})
	if passed < 20 {
		t.Errorf("%d passed, want at least the limit of 20", passed)
	}
	for range 10 {
		if resp, _ := s.get(t, "/async"); resp.StatusCode != http.StatusTooManyRequests {
			t.Errorf("after the first denial: %d, want 429", resp.StatusCode)
		}
	}
	s.cluster.Nodes[0].Kill()
	if resp, _ := s.get(t, "/free"); resp.StatusCode != http.StatusOK {
		t.Errorf("while no node answers: %d, want it served", resp.StatusCode)
	}
}

// A slowNode answers the calls of an Async on one key after 20 ms, without a network.
type slowNode struct {
	mu          sync.Mutex
	limit, used int64 // guarded by mu
	frozen      atomic.Bool
}

func (n *slowNode) invoke(ctx context.Context, _ string, in, out any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
	if n.frozen.Load() {
		<-ctx.Done()
		return status.FromContextError(ctx.Err()).Err()
	}
	time.Sleep(20 * time.Millisecond)
	if one, ok := in.(*weirv1.CheckRequest); ok {
		proto.Merge(out.(*weirv1.CheckResponse), n.decide(one))
		return nil
	}
	answer, isBatch := out.(*weirv1.CheckBatchResponse)
	if !isBatch {
		return status.Error(codes.Unimplemented, "this node has no rules")
	}
	for _, r := range in.(*weirv1.CheckBatchRequest).GetRequests() {
		answer.Responses = append(answer.Responses, n.decide(r))
	}
	return nil
}

func (n *slowNode) decide(r *weirv1.CheckRequest) *weirv1.CheckResponse {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := &weirv1.CheckResponse{Policy: "p", Algorithm: weirv1.Algorithm_ALGORITHM_FIXED_WINDOW, Limit: uint64(n.limit), Window: 3600, Reset_: 3600}
	v.Description = &weirv1.Description{Policies: []*weirv1.AppliedPolicy{
		{Name: "p", Key: []string{"client_ip", "path"}, Limits: []*weirv1.AppliedLimit{{Limit: v.GetLimit(), Window: 3600}}},
	}}
	v.Allowed = r.GetReport() || n.used < n.limit
	if !v.GetAllowed() {
		v.Reason, v.RetryAfter = weirv1.Reason_REASON_LIMITED, 3600
	} else if !r.GetPeek() {
		n.used += int64(max(r.GetHits(), 1))
	}
	v.Remaining = uint64(max(n.limit-n.used, 0))
	return v
}

// proxy returns a proxy with an Async of its own that reports to n.
func (n *slowNode) proxy(t *testing.T, service *httptest.Server) *proxy.Proxy {
	t.Helper()
	c, err := client.New([]string{"127.0.0.1:1"}, client.WithGRPC(grpc.WithUnaryInterceptor(n.invoke),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})))
	if err != nil {
		t.Fatal(err)
	}
	async := client.NewAsync(c, client.AsyncOptions{})
	t.Cleanup(func() { _ = errors.Join(async.Close(), c.Close()) })
	p, err := proxy.New(proxy.Config{Upstream: &url.URL{Scheme: "http", Host: service.Listener.Addr().String()}, Checker: async, Domain: "site"})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// One Async admits exactly the limit, and each further one at most its share more. No request
// waits longer than 300 ms for a frozen node.
func TestAsyncBounds(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close") // virtual time stands still while a socket is open
	}))
	defer service.Close()
	served := func(p *proxy.Proxy, path string) bool {
		w := httptest.NewRecorder()
		p.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		return w.Code == http.StatusOK
	}
	for _, c := range []struct{ proxies, rate, offered, limit int64 }{{1, 50, 80, 20}, {1, 2000, 2000, 1000}, {3, 500, 200, 60}, {8, 2000, 200, 100}} {
		synctest.Test(t, func(t *testing.T) {
			node := &slowNode{limit: c.limit}
			var passed atomic.Int64
			var wg sync.WaitGroup
			var last *proxy.Proxy
			for range c.proxies {
				p := node.proxy(t, service)
				last = p
				wg.Go(func() {
					denied := false
					for i := range c.offered {
						time.Sleep(time.Second / time.Duration(c.rate))
						switch {
						case !served(p, "/"):
							denied = true
						case denied:
							t.Errorf("%+v: request %d passed after a denial", c, i)
						default:
							passed.Add(1)
						}
					}
				})
			}
			wg.Wait()
			t.Logf("%+v: %d passed", c, passed.Load())
			if got, most := passed.Load(), c.limit+(c.proxies-1)*(1+c.limit/32); got < c.limit || got > most {
				t.Errorf("%+v: %d passed, want %d to %d", c, got, c.limit, most)
			}
			node.frozen.Store(true)
			began := time.Now()
			if ok := served(last, "/new"); !ok || time.Since(began) > 300*time.Millisecond { // a denied caller's new path asks a node
				t.Errorf("%+v: with a frozen node: served %v after %v, want served within 300ms", c, ok, time.Since(began))
			}
		})
	}
}
