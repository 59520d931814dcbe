package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A billedService has a handler whose requests cost 3 tokens each. Its client reaches the node through a cable, which is cut
// at first.
type billedService struct {
	*cable
	node    *nodetest.Node
	client  *client.Client
	handler http.Handler
}

func newBilledService(t *testing.T, opts client.MiddlewareOptions, more []client.Attribute, options ...client.Option) *billedService {
	t.Helper()
	cluster := nodetest.Start(t, 1)
	s := &billedService{node: cluster.Nodes[0], cable: newCable(t, cluster.Nodes[0].Addresses().GRPC)}
	cluster.Apply(s.node, `domain: d
policies: [{name: p, key: [], meter: true, limits: [{algorithm: fixed_window, rate: 1000000/month, cost: {attribute: tokens}}]}]
`)
	s.cut(true)
	s.client = connect(t, s.addr, options...)
	opts.NoAnswer = client.FailOpen // FailLocal reports late instead
	opts.CostFields = map[string]string{"tokens": "X-Tokens"}
	estimate := func(*http.Request) []client.Attribute {
		return append([]client.Attribute{client.Attr("tokens", "10")}, more...)
	}
	limit := client.Middleware(s.client, client.HTTPRequest("d", client.FromHTTP(nil), estimate), opts)
	s.handler = limit(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Tokens", "3")
		w.WriteHeader(http.StatusOK)
	}))
	return s
}

type sessionKey struct{}

// serve makes requests, and waits for the first attempts of their settlements. It returns a value of the last one's context.
func (s *billedService) serve(requests int) (last weak.Pointer[[64]byte]) {
	for range requests {
		session := new([64]byte)
		ctx := context.WithValue(context.Background(), sessionKey{}, session)
		s.handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/orders", nil))
		last = weak.Make(session)
	}
	time.Sleep(time.Second)
	return last
}

func (s *billedService) wantBilled(t *testing.T, requests int) {
	t.Helper()
	time.Sleep(10 * time.Second)
	ledger, err := weirv1.NewWatchClient(s.node.Conn).GetLedger(t.Context(), &weirv1.GetLedgerRequest{Domain: "d"})
	if rows := ledger.GetRows(); err != nil || len(rows) != 1 || rows[0].GetUsed() != int64(3*requests) || rows[0].GetUnsettled() != 0 {
		t.Errorf("the ledger has %v, %v; want %d tokens, all settled", rows, err, 3*requests)
	}
}

func TestAKeptSettlementHoldsItsRequestOnlyIfTheProgramCanSeeIt(t *testing.T) {
	onError := func(*http.Request, error) {}
	keyFunc := client.WithKeyFunc(func(context.Context) (string, error) { return "", nil })
	for name, row := range map[string]struct {
		opts    client.MiddlewareOptions
		options []client.Option
		holds   bool
	}{
		"defaults":      {},
		"OnError":       {opts: client.MiddlewareOptions{OnError: onError}, holds: true},
		"WithKeyFunc":   {options: []client.Option{keyFunc}, holds: true},
		"OnSettleError": {opts: client.MiddlewareOptions{OnError: onError, OnSettleError: func(error) {}}, options: []client.Option{keyFunc}},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			const requests = 200
			s := newBilledService(t, row.opts, nil, row.options...)
			before := runtime.NumGoroutine()
			last := s.serve(requests)
			runtime.GC()
			if holds := last.Value() != nil; holds != row.holds {
				t.Errorf("the request's context is held: %t, want %t", holds, row.holds)
			}
			if more := runtime.NumGoroutine() - before; more > requests/4 {
				t.Errorf("%d more goroutines run for %d settlements", more, requests)
			}
			fewest := map[bool]int{true: 20_000, false: 200_000}[row.holds]
			if room := 64 << 20 * requests / client.KeptBytes(s.client); room < fewest {
				t.Errorf("there is room for %d such settlements, want at least %d", room, fewest)
			}
			time.Sleep(time.Minute)
			s.cut(false)
			s.wantBilled(t, requests)
		})
	}
}

func TestKeptSettlementsAreBoundedInBytes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var large []client.Attribute // 50,000 bytes, of which 64 MiB hold 1,342
		for i := range 25 {
			large = append(large, client.Attr(fmt.Sprint("a", i), strings.Repeat("x", 2000)))
		}
		var lost atomic.Int64
		s := newBilledService(t, client.MiddlewareOptions{OnSettleError: func(err error) {
			lost.Add(1)
			if !errors.Is(err, client.ErrNoNode) || !strings.Contains(err.Error(), "64 MiB of others wait") {
				t.Errorf("a settlement was given up with %q", err)
			}
		}}, large)
		s.serve(1400)
		kept := 1400 - int(lost.Load())
		if kept < 1300 || kept > 1342 {
			t.Errorf("%d settlements are kept, want 1,300 to 1,342", kept)
		}
		s.cut(false)
		s.wantBilled(t, kept)
		if left := client.KeptBytes(s.client); left != 0 {
			t.Errorf("%d bytes still count after all were sent", left)
		}
	})
}

func TestCloseEndsEachKeptSettlement(t *testing.T) {
	for _, back := range []bool{false, true} {
		bubble.Subtest(t, fmt.Sprint("the node is back: ", back), func(t *testing.T) {
			const requests = 100
			var lost atomic.Int64
			s := newBilledService(t, client.MiddlewareOptions{OnSettleError: func(error) { lost.Add(1) }}, nil)
			s.serve(requests)
			time.Sleep(time.Minute)
			want := int64(requests)
			if back {
				s.cut(false)
				for want = 0; !reachable(t, s.client); {
					time.Sleep(time.Millisecond)
				}
			}
			done := bubble.Within(t, 2*time.Second)
			if err := s.client.Close(); err != nil || lost.Load() != want {
				t.Errorf("Close returned %v and gave up %d settlements, want %d", err, lost.Load(), want)
			}
			done("Close")
			if back {
				s.wantBilled(t, requests)
			}
		})
	}
}

func reachable(t *testing.T, c *client.Client) bool {
	_, err := c.Check(t.Context(), client.Request{Domain: "other", Peek: true})
	return err == nil
}

func TestTheHeadersOfAKeptRequestCount(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const cookieBytes = 16 << 10
		s := newBilledService(t, client.MiddlewareOptions{OnError: func(*http.Request, error) {}}, nil)
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/orders", nil)
		r.Header.Set("Cookie", strings.Repeat("x", cookieBytes))
		s.handler.ServeHTTP(httptest.NewRecorder(), r)
		time.Sleep(time.Second)
		if size := client.KeptBytes(s.client); size < cookieBytes {
			t.Errorf("the settlement counts as %d bytes, want more than its cookie's %d", size, cookieBytes)
		}
	})
}

// One attempt of each of the 16 senders times out.
func TestCloseGoesOnAfterAShortStall(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const requests, failures = 100, 16
		closing := time.Now().Add(time.Minute)
		var served atomic.Bool
		var lost atomic.Int64
		stall := func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if served.Load() && time.Now().Before(closing) {
				return status.Error(codes.Unavailable, "down")
			}
			if time.Now().Equal(closing) {
				time.Sleep(client.DefaultTimeout + time.Millisecond)
			}
			return call(ctx, method, in, out, conn, opts...)
		}
		s := newBilledService(t, client.MiddlewareOptions{OnSettleError: func(err error) {
			if lost.Add(1); !errors.Is(err, client.ErrNoNode) || !strings.Contains(err.Error(), "closed before 16 settlements") {
				t.Errorf("a settlement was given up with %q", err)
			}
		}}, nil, client.WithGRPC(grpc.WithChainUnaryInterceptor(stall)))
		s.serve(requests)
		served.Store(true)
		s.cut(false)
		time.Sleep(time.Until(closing))
		if err := s.client.Close(); err != nil || lost.Load() != failures {
			t.Errorf("Close returned %v and gave up %d settlements, want %d", err, lost.Load(), failures)
		}
	})
}
