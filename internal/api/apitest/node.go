// Package apitest runs the gRPC and the HTTP server of a node inside a test, over a limiter with
// real buckets and compiled policies but without a cluster.
//
// A [Node] is served on loopback until the test ends. Its clock stands still unless the test
// moves it.
package apitest

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/admin"
	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/envoy"
	"github.com/weir-io/weir/internal/api/grpcapi"
	"github.com/weir-io/weir/internal/api/gubernator"
	"github.com/weir-io/weir/internal/api/httpapi"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// Patience bounds every wait of a test.
const Patience = 20 * time.Second

// Shop is a document of a domain with two limits, a shadow policy and a concurrency limit.
const Shop = `domain: shop
policies:
  - name: per-client
    key: [client]
    limits:
      - {name: pace, algorithm: token_bucket, rate: 10/s, burst: 5}
      - {name: day, algorithm: fixed_window, rate: 8/day}
  - name: canary
    match: {canary: "*"}
    key: [client]
    mode: shadow
    limits:
      - {name: tight, algorithm: fixed_window, rate: 1/day}
  - name: held
    match: {job: "*"}
    key: [job]
    limits:
      - {name: running, algorithm: concurrency, permits: 2, ttl: 60s}
`

// startTime is when the clock of a Node stands still, in nanoseconds.
const startTime = int64(1_700_000_000) * int64(time.Second)

// A Node is the servers of one node, on loopback, with clients of them.
type Node struct {
	Buckets *chargetest.Buckets
	Log     *Log
	Missing atomic.Pointer[error] // what the node lacks to be ready; nil = it is ready
	Warning atomic.Pointer[error] // what an operator should know of it

	Limiter *limiter.Limiter
	Budget  *admission.Budget // of RequestMemory
	GRPC    *grpcapi.Server
	HTTP    *httpapi.Server

	Addr   string // of GRPC
	URL    string // of HTTP
	Conn   *grpc.ClientConn
	Client weirv1.LimiterClient
	Admin  weirv1.AdminClient
}

// Open serves a node that enforces documents, at policy version 7, until the test ends.
func Open(t testing.TB, documents ...string) *Node {
	t.Helper()
	n := New(t, documents...)
	n.Addr = serve(t, n.GRPC.Serve, n.GRPC.Shutdown)
	n.URL = "http://" + serve(t, n.HTTP.Serve, n.HTTP.Shutdown)
	t.Cleanup(http.DefaultClient.CloseIdleConnections) // runs first: the HTTP server waits for its connections
	n.Conn = Dial(t, n.Addr)
	n.Client, n.Admin = weirv1.NewLimiterClient(n.Conn), weirv1.NewAdminClient(n.Conn)
	return n
}

// New returns a node like that of Open whose servers listen nowhere yet.
func New(t testing.TB, documents ...string) *Node {
	t.Helper()
	n := &Node{Buckets: chargetest.New(256 << 20), Log: newLog(t, documents)}
	n.Buckets.Time.Store(startTime)
	registry := prometheus.NewRegistry()
	table := &ring.Table{Epoch: 3, Members: []ring.Member{{ID: "n1", Boot: 1, State: ring.Up, GRPCAddr: "127.0.0.1:1"}}}
	for i := range table.Rows {
		table.Rows[i] = ring.Row{Replica: ring.None, Target: ring.None, State: ring.Steady, Since: 3}
	}
	tableOf := func() *ring.Table { return table }
	n.Limiter = limiter.New(limiter.Config{
		Policies: n.Log.Policies, Records: func() policy.Records { return n.Log.Records() }, Decider: n.Buckets, Keys: n.Buckets, CheckTimeout: 500 * time.Millisecond, Clock: n.Buckets, Metrics: registry,
		InlineLimits: true,
	})
	ready := func() error {
		if err := n.Missing.Load(); err != nil {
			return *err
		}
		return nil
	}
	warning := func() error {
		if err := n.Warning.Load(); err != nil {
			return *err
		}
		return nil
	}
	gate := admission.New(ready)
	n.Budget = admission.NewBudget(RequestMemory)
	n.Budget.Shed = new(shed.Counts)
	n.GRPC = grpcapi.New(grpcapi.Config{Limiter: n.Limiter, Gate: gate, Budget: n.Budget, Ready: ready})
	t.Cleanup(func() { _ = n.GRPC.Shutdown(t.Context()) }) // also if it never served; that context has ended
	n.HTTP = httpapi.New(httpapi.Config{Limiter: n.Limiter, Gate: gate, Budget: n.Budget, Ready: ready, Warning: warning, Metrics: registry, Insecure: true})
	rls := envoy.New(envoy.Config{Limiter: n.Limiter, Policies: n.Log.Policies, Gate: gate, Metrics: registry})
	rls.Register(n.GRPC)
	rls.Mount(n.HTTP)
	v1 := gubernator.New(gubernator.Config{
		Limiter: n.Limiter, Gate: gate, Clock: n.Buckets, InlineLimits: true, Zone: time.UTC,
		Ready: ready, Members: func() int { return len(table.Members) },
	})
	v1.Register(n.GRPC)
	v1.Mount(n.HTTP)
	service := admin.New(admin.Config{NodeID: "n1", Limiter: n.Limiter, Policies: n.Log, Log: n.Log, Snapshot: n.Log.Policies, Table: tableOf, Clock: n.Buckets})
	weirv1.RegisterAdminServer(n.GRPC, service)
	service.Mount(n.HTTP)
	return n
}

// serve runs a server on a free port until the test ends, and returns its address.
func serve(t testing.TB, serve func(net.Listener) error, shutdown func(context.Context) error) string {
	t.Helper()
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), Patience)
		defer cancel()
		if err := shutdown(ctx); err != nil {
			t.Errorf("shut down: %v", err)
		}
		if err := <-done; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return l.Addr().String()
}

// Dial returns a connection to a gRPC server, which the test closes at its end.
func Dial(t testing.TB, addr string, opts ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	opts = append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, opts...) // the caller's come later, and count
	conn, err := grpcdial.NewClient("passthrough:///"+addr, append(opts, grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(8<<20)))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// A rawCodec sends and receives messages as they are.
type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }

func (rawCodec) Marshal(v any) ([]byte, error) { return *v.(*[]byte), nil }

func (rawCodec) Unmarshal(data []byte, v any) error {
	*v.(*[]byte) = slices.Clone(data)
	return nil
}

// Raw sends bytes to a gRPC method and returns those of its answer.
func (n *Node) Raw(ctx context.Context, method string, in []byte) ([]byte, error) {
	var out []byte
	err := n.Conn.Invoke(ctx, method, &in, &out, grpc.ForceCodec(rawCodec{}))
	return out, err
}

// Request returns a check of attributes, given as keys and values in turn.
func Request(domain string, pairs ...string) *weirv1.CheckRequest {
	r := &weirv1.CheckRequest{Domain: domain}
	for i := 0; i < len(pairs); i += 2 {
		r.Attributes = append(r.Attributes, &weirv1.Attribute{Key: pairs[i], Value: pairs[i+1]})
	}
	return r
}

// Same reports an error if two messages differ.
func Same(t testing.TB, what string, got, want proto.Message) {
	t.Helper()
	if !proto.Equal(got, want) {
		t.Errorf("%s:\n got %v\nwant %v", what, got, want)
	}
}

// RequestMemory is the budget of a Node for requests and answers, in bytes.
const RequestMemory = 64 << 20
