package node_test

import (
	"bufio"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"github.com/weir-io/weir/internal/api/envoy"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const frontPolicies = `domain: shop
policies:
  - {name: address, key: [client_ip], limits: [{algorithm: sliding_log, rate: 2/d}]}
  - {name: none, key: [banned], limits: [{algorithm: token_bucket, rate: 0/s}]}
`

// The settings of a node reach its front ends. Each has one value at one node and another at the other.
func TestFrontEndSettings(t *testing.T) { bubble.Run(t, testFrontEndSettings) }

func testFrontEndSettings(t *testing.T) {
	start := func(change func(*node.Config)) *nodetest.Node {
		c := nodetest.Start(t, 1, change)
		c.Apply(c.Nodes[0], frontPolicies)
		return c.Nodes[0]
	}
	usual := start(func(cfg *node.Config) { cfg.EnvoyHeaders, cfg.RESPDomain = envoy.Legacy, "cell" })
	strict := start(func(cfg *node.Config) {
		cfg.EnvoyHeaders, cfg.EnvoyCountRefused, cfg.InlineLimits = envoy.None, true, false
		cfg.TrustedProxies = httpattr.Proxies{netip.MustParsePrefix("10.0.0.0/8")}
	})
	bubble.Step(t, "Envoy", func(t *testing.T) {
		call := &rlsv3.RateLimitRequest{Domain: "shop", Descriptors: []*ratelimitv3.RateLimitDescriptor{
			{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "client_ip", Value: "192.0.2.1"}}},
			{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "banned", Value: "yes"}}},
		}}
		for n, want := range map[*nodetest.Node]string{usual: "2 left, [RateLimit-Limit RateLimit-Remaining RateLimit-Reset]", strict: "1 left, []"} {
			r, err := rlsv3.NewRateLimitServiceClient(n.Conn).ShouldRateLimit(t.Context(), call)
			if err != nil {
				t.Fatal(err)
			}
			var fields []string
			for _, h := range r.GetResponseHeadersToAdd() {
				fields = append(fields, h.GetKey())
			}
			if got := fmt.Sprintf("%d left, %v", r.GetStatuses()[0].GetLimitRemaining(), fields); got != want {
				t.Errorf("a refused call: got %s, want %s", got, want)
			}
		}
		call.Descriptors[0].Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 1, Unit: typev3.RateLimitUnit_DAY}
		r, err := rlsv3.NewRateLimitServiceClient(strict.Conn).ShouldRateLimit(t.Context(), call)
		if r.GetOverallCode() != rlsv3.RateLimitResponse_OVER_LIMIT { // an error would let the request pass
			t.Errorf("an override beside a descriptor without room: %v, %v; want OVER_LIMIT", r, err)
		}
		call.Descriptors = call.Descriptors[:1]
		if _, err := rlsv3.NewRateLimitServiceClient(strict.Conn).ShouldRateLimit(t.Context(), call); err == nil || !strings.Contains(err.Error(), "inline_limits") {
			t.Errorf("an override: %v, want an error that names inline_limits", err)
		}
	})
	bubble.Step(t, "RESP", func(t *testing.T) {
		const throttle = "CL.THROTTLE k 0 1 86400\r\n"
		if got := firstLine(t, strict.Addresses().RESP, throttle); !strings.Contains(got, "inline_limits") {
			t.Errorf("got %q, want an error that names inline_limits", got)
		}
		firstLine(t, usual.Addresses().RESP, throttle)
		for domain, want := range map[string]bool{"cell": false, "redis": true} {
			v, err := usual.Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: domain, Limit: &weirv1.InlineLimit{
				Name: "cl.throttle", Key: []byte("k"), Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 1, Period: 86400, Burst: 1,
			}})
			if err != nil || v.GetAllowed() != want {
				t.Errorf("the key in domain %s: %v, %v; want allowed %v", domain, v, err, want)
			}
		}
	})
	bubble.Step(t, "decide", func(t *testing.T) {
		for i, c := range []struct{ method, fields, usual, strict string }{
			{"POST", "Content-Length: 1\r\nContent-Length: 2\r\n", "400", "400"}, // takes no hit
			{"HEAD", "", "200", "200"},
			{"POST", "", "200", "200"},
			{"HEAD", "", "200", "429"}, // a caller that is not trusted is itself the client
		} {
			request := fmt.Sprintf("%s /v1/decide?domain=shop HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 203.0.113.%d\r\n%s\r\n", c.method, i, c.fields)
			for n, want := range map[*nodetest.Node]string{usual: c.usual, strict: c.strict} {
				if got := firstLine(t, n.Addresses().HTTP, request); !strings.HasPrefix(got, "HTTP/1.1 "+want) {
					t.Errorf("%q, trusted %v: got %q, want %s", request, n == usual, got, want)
				}
			}
		}
	})
}

// firstLine sends a request as it is and returns the first line of the answer.
func firstLine(t *testing.T, addr, request string) string {
	t.Helper()
	conn, err := netstack.Dial(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return line
}
