package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	collectorv1 "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	tracedPolicy = `{domain: shop, policies: [{name: pace, key: [user], limits: [{algorithm: token_bucket, rate: 1/hour}]}]}`
	callerSpan   = "00f067aa0ba902b7"
)

// A collector keeps the spans that it gets over gRPC.
type collector struct {
	collectorv1.UnimplementedTraceServiceServer
	addr string

	mu    sync.Mutex
	spans []*tracev1.Span
}

func newCollector(t *testing.T) *collector {
	t.Helper()
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c, server := &collector{addr: l.Addr().String()}, grpc.NewServer()
	collectorv1.RegisterTraceServiceServer(server, c)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return c
}

func (c *collector) Export(_ context.Context, in *collectorv1.ExportTraceServiceRequest) (*collectorv1.ExportTraceServiceResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, service := range in.GetResourceSpans() {
		for _, scope := range service.GetScopeSpans() {
			c.spans = append(c.spans, scope.GetSpans()...)
		}
	}
	return &collectorv1.ExportTraceServiceResponse{}, nil
}

func (c *collector) all() []*tracev1.Span {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.spans)
}

// tree returns the spans of a trace below a parent, each with its children behind it.
func (c *collector) tree(trace int, parent string) (text string) {
	for _, s := range c.all() {
		if fmt.Sprintf("%x", s.GetTraceId()) != fmt.Sprintf("%032x", trace) || fmt.Sprintf("%x", s.GetParentSpanId()) != parent {
			continue
		}
		text += "[" + s.GetName()
		for _, a := range s.GetAttributes() {
			if name, ok := strings.CutPrefix(a.GetKey(), "weir."); ok && a.GetValue().GetStringValue() != "" {
				text += " " + name + "=" + a.GetValue().GetStringValue()
			}
		}
		text += c.tree(trace, fmt.Sprintf("%x", s.GetSpanId())) + "]"
	}
	return text
}

func traceparent(trace int, flags string) string {
	return fmt.Sprintf("00-%032x-%s-%s", trace, callerSpan, flags)
}

func userRequest(user string) *weirv1.CheckRequest {
	return &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: user}}}
}

// usersOf returns users whose keys a node owns.
func usersOf(t *testing.T, owner *nodetest.Node, n int) (users []string) {
	t.Helper()
	for i := 0; len(users) < n; i++ {
		r := userRequest(fmt.Sprint("private-", i))
		key, err := owner.Admin.InspectKey(t.Context(), &weirv1.InspectKeyRequest{Domain: r.GetDomain(), Attributes: r.GetAttributes()})
		if err != nil {
			t.Fatal(err)
		}
		if key.GetBuckets()[0].GetOwner() == owner.ID() {
			users = append(users, r.GetAttributes()[0].GetValue())
		}
	}
	return users
}

// A tracedCall asks a node for one hit of a user, with a traceparent.
type tracedCall func(user, parent string) error

// tracedCalls returns each way to ask a node, by the name of its span.
func tracedCalls(t *testing.T, n *nodetest.Node) map[string]tracedCall {
	within := func(parent string) context.Context {
		return metadata.AppendToOutgoingContext(t.Context(), "traceparent", parent)
	}
	web := func(method, path, body string) tracedCall {
		return func(user, parent string) error {
			fill := strings.NewReplacer("USER", user).Replace
			r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.Addresses().HTTP+fill(path), strings.NewReader(fill(body)))
			if err != nil {
				return err
			}
			r.Close, r.Header = true, http.Header{"Traceparent": {parent}, "X-User": {user}}
			answer, err := http.DefaultClient.Do(r)
			if err != nil {
				return err
			}
			return answer.Body.Close()
		}
	}
	return map[string]tracedCall{
		"POST /v1/check": web(http.MethodPost, "/v1/check", `{"domain":"shop","attributes":{"user":"USER"}}`),
		"GET /v1/decide": web(http.MethodGet, "/v1/decide?domain=shop&header.user=X-User", ""),
		"POST /json":     web(http.MethodPost, "/json", `{"domain":"shop","descriptors":[{"entries":[{"key":"user","value":"USER"}]}]}`),
		"weir.v1.Limiter/Check": func(user, parent string) error {
			_, err := n.Limiter.Check(within(parent), userRequest(user))
			return err
		},
		"weir.v1.Limiter/CheckStream": func(user, parent string) error {
			stream, err := n.Limiter.CheckStream(within(parent))
			if err != nil {
				return err
			}
			sent := stream.Send(&weirv1.CheckStreamRequest{Requests: []*weirv1.CheckRequest{userRequest(user)}})
			_, err = stream.Recv()
			return errors.Join(sent, err, stream.CloseSend())
		},
		"envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit": func(user, parent string) error {
			_, err := rlsv3.NewRateLimitServiceClient(n.Conn).ShouldRateLimit(within(parent), &rlsv3.RateLimitRequest{
				Domain:      "shop",
				Descriptors: []*ratelimitv3.RateLimitDescriptor{{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "user", Value: user}}}},
			})
			return err
		},
	}
}

// All callers ask at once, so their checks share frames, among others that are not traced.
func TestForwardedCheckIsOneTraceThroughTwoNodes(t *testing.T) {
	bubble.Run(t, testForwardedCheckIsOneTraceThroughTwoNodes)
}

func testForwardedCheckIsOneTraceThroughTwoNodes(t *testing.T) {
	spans := newCollector(t)
	c := nodetest.Start(t, 2, patientHops, func(cfg *node.Config) { cfg.OTLPEndpoint = spans.addr })
	asked, owner := c.Nodes[0], c.Nodes[1]
	c.Apply(asked, tracedPolicy)
	calls, want := tracedCalls(t, asked), map[int]string{}
	tree := func(name, outcome, reason string) string {
		return fmt.Sprintf("[%[1]s node=%[2]s outcome=%[4]s domain=shop reason=%[5]s policy=pace"+
			"[ask owner node=%[2]s peer=%[3]s outcome=%[4]s[decide node=%[3]s peer=%[2]s outcome=%[4]s]]]",
			name, asked.ID(), owner.ID(), outcome, reason)
	}
	users := usersOf(t, owner, 4*len(calls))
	var callers sync.WaitGroup
	for name, call := range calls {
		for range 4 {
			user, trace := users[len(want)/2], len(want)+1
			want[trace], want[trace+1] = tree(name, "allowed", "ok"), tree(name, "denied", "limited")
			callers.Go(func() {
				for _, parent := range []string{traceparent(trace, "01"), traceparent(trace, "00"), "-", traceparent(trace+1, "01")} {
					if err := call(user, parent); err != nil {
						t.Errorf("%s with traceparent %s: %v", name, parent, err)
					}
				}
			})
		}
	}
	callers.Wait()
	nodetest.Eventually(t, "all spans arrive", func() error {
		if got := len(spans.all()); got < 3*len(want) {
			return fmt.Errorf("%d of %d spans", got, 3*len(want))
		}
		return nil
	})
	for trace, want := range want {
		if got := spans.tree(trace, callerSpan); got != want {
			t.Errorf("trace %d:\n got %s\nwant %s", trace, got, want)
		}
	}
	if all := spans.all(); len(all) != 3*len(want) || strings.Contains(fmt.Sprint(all), "private") {
		t.Errorf("%d spans, want %d and no key in them: %v", len(all), 3*len(want), all)
	}
}

// patientHops keeps a loaded machine from turning a forwarded check into a degraded one.
func patientHops(cfg *node.Config) {
	cfg.CheckTimeout, cfg.ForwardTimeout = poll.Patience, poll.Patience
}

// The variable of the SDK does not turn tracing on, and neither does the trace of a peer.
func TestNodeWithoutEndpointSendsNoSpans(t *testing.T) {
	bubble.Run(t, testNodeWithoutEndpointSendsNoSpans)
}

func testNodeWithoutEndpointSendsNoSpans(t *testing.T) {
	spans := newCollector(t)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://"+spans.addr)
	started := 0
	c := nodetest.Start(t, 2, patientHops, func(cfg *node.Config) {
		if started++; started == 1 {
			cfg.OTLPEndpoint = spans.addr
		}
	})
	on, off := c.Nodes[0], c.Nodes[1]
	if on.Config.OTLPEndpoint == "" {
		on, off = off, on
	}
	c.Apply(on, tracedPolicy)
	const name = "weir.v1.Limiter/Check"
	if err := errors.Join(
		tracedCalls(t, off)[name](usersOf(t, on, 1)[0], traceparent(1, "01")),
		tracedCalls(t, on)[name](usersOf(t, off, 1)[0], traceparent(2, "01")),
	); err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("[%s node=%s outcome=allowed domain=shop reason=ok policy=pace[ask owner node=%[2]s peer=%s outcome=allowed]]",
		name, on.ID(), off.ID())
	nodetest.Eventually(t, "the spans of the node that traces arrive", func() error {
		if got := spans.tree(2, callerSpan); got != want {
			return fmt.Errorf("got %s, want %s", got, want)
		}
		return nil
	})
	if all := spans.all(); len(all) != 2 {
		t.Errorf("got %v, want two spans", all)
	}
}

func TestProfilesAreOnDebugAddrAlone(t *testing.T) { bubble.Run(t, testProfilesAreOnDebugAddrAlone) }

func testProfilesAreOnDebugAddrAlone(t *testing.T) {
	at := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.DebugAddr = "127.0.0.1:0" }).Nodes[0].Addresses()
	for _, row := range []struct {
		addr, host, path string
		status           int
		text             string
	}{
		{at.Debug, "", "/debug/pprof/", 200, "/debug/pprof/heap"},
		{at.Debug, "localhost", "/debug/pprof/goroutine?debug=1", 200, "goroutine profile"},
		{at.Debug, "", "/debug/pprof/heap", 200, "\x1f\x8b"},
		{at.Debug, "", "/debug/pprof/profile?seconds=301", 400, "1 to 300"},
		{at.Debug, "", "/debug/pprof/cmdline", 404, "no such profile"},
		{at.Debug, "other.example", "/debug/pprof/heap", 403, "localhost"},
		{at.Debug, "", "/v1/policies", 404, ""},
		{at.HTTP, "", "/debug/pprof/", 404, ""},
		{at.HTTP, "", "/debug/pprof/heap", 404, ""},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+row.addr+row.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Host, r.Close = row.host, true
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(answer.Body)
		if err = errors.Join(err, answer.Body.Close()); err != nil || answer.StatusCode != row.status || !strings.Contains(string(body), row.text) {
			t.Errorf("%+v: got %s, %.100q, %v", row, answer.Status, body, err)
		}
	}
	if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, "/debug/pprof/", nil)); pattern != "" {
		t.Error("a program that embeds a node has profiles on its default mux")
	}
}

func TestSettingsOfTracingThatAreRefused(t *testing.T) {
	bubble.Run(t, testSettingsOfTracingThatAreRefused)
}

func testSettingsOfTracingThatAreRefused(t *testing.T) {
	for want, change := range map[string]func(*node.Config){
		`--debug-addr: ":6060" is beyond loopback`: func(c *node.Config) { c.DebugAddr = ":6060" },
		`--debug-addr: "6060" is not host:port`:    func(c *node.Config) { c.DebugAddr = "6060" },
		`--otlp-endpoint: the scheme "udp"`:        func(c *node.Config) { c.OTLPEndpoint = "udp://localhost:4317" },
		`--trace-share: 10 is not a share`:         func(c *node.Config) { c.TraceShare = 10 },
		`--trace-share: traces need a collector`:   func(c *node.Config) { c.TraceShare = 0.1 },
	} {
		cfg := node.Default()
		change(&cfg)
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
