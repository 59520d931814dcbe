package integration

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/oidctest"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// troublesAt returns the lasting troubles that the doctor finds at a node, a line each.
func troublesAt(t *testing.T, n *nodetest.Node) (lines []string) {
	t.Helper()
	found, err := weirv1.NewDoctorClient(n.Conn).Diagnose(t.Context(), &weirv1.DiagnoseRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range found.GetProblems() {
		for _, one := range p.GetTroubles() {
			lines = append(lines, one.GetMessage()+" "+one.GetDetails())
		}
	}
	return lines
}

// sendBytes sends some bytes on a new connection, with TLS if there are settings for it, and returns what comes within 50 ms.
func sendBytes(t *testing.T, addr string, secure *tls.Config, request string) string {
	c, err := netstack.Dial(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func(raw net.Conn) { _ = raw.Close() }(c)
	if secure != nil {
		secure.ServerName = "localhost"
		c = tls.Client(c, secure)
	}
	_ = c.SetDeadline(time.Now().Add(50 * time.Millisecond))
	_, _ = io.WriteString(c, request) // most of these callers are meant to fail
	response, _ := io.ReadAll(c)
	return string(response)
}

func httpRequest(line, header, body string) string {
	return fmt.Sprintf("%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n%sContent-Length: %d\r\n\r\n%s", line, header, len(body), body)
}

// A failingCaller repeats one call. want is in the line of its trouble.
type failingCaller struct {
	want string
	call func()
}

// callForAMinute makes each call every few seconds.
func callForAMinute(callers []failingCaller) {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(2 * time.Second) {
		for _, c := range callers {
			c.call()
		}
	}
}

// wantTroubles checks that the callers are no trouble after one call, each is one after a minute, and none once they stop.
func wantTroubles(t *testing.T, n *nodetest.Node, callers []failingCaller) {
	t.Helper()
	for _, c := range callers {
		c.call()
	}
	if got := troublesAt(t, n); len(got) > 0 {
		t.Errorf("single calls are the troubles %q", got)
	}
	callForAMinute(callers)
	got := troublesAt(t, n)
	for _, c := range callers {
		names := func(line string) bool { return strings.Contains(line, c.want) && strings.Contains(line, "=127.0.0.1") }
		if !slices.ContainsFunc(got, names) {
			t.Errorf("no trouble has an address and %q:\n%s", c.want, strings.Join(got, "\n"))
		}
	}
	time.Sleep(151 * time.Second)
	if got := troublesAt(t, n); len(got) > 0 {
		t.Errorf("after the callers have stopped, there are the troubles %q", got)
	}
}

func TestCallersWithoutVerdictsAreTroubles(t *testing.T) {
	bubble.Run(t, testCallersWithoutVerdictsAreTroubles)
}

func testCallersWithoutVerdictsAreTroubles(t *testing.T) {
	provider, forger := oidctest.New(t), oidctest.New(t)
	provider.Start()
	c := nodetest.Start(t, 1, func(c *node.Config) { c.JWTIssuer, c.JWTAudience = provider.URL, "weir" })
	n := c.Nodes[0]
	c.Apply(n, `{domain: shop, policies: [{name: p, key: [],
  limits: [{algorithm: fixed_window, rate: 9/d, cost: {attribute: usd, required: true}}]}]}`)
	at, ctx := n.Addresses(), t.Context()
	send := func(addr, request string) func() { return func() { sendBytes(t, addr, nil, request) } }
	post := func(path, body string) func() { return send(at.HTTP, httpRequest("POST "+path, "", body)) }
	forged := "Authorization: Bearer " + forger.Token(oidctest.Claims{"iss": provider.URL}) + "\r\n"
	costless := []*weirv1.CheckRequest{{Domain: "shop"}}
	wantTroubles(t, n, []failingCaller{
		{`call="POST /v1/check" reason="attrs: `, post("/v1/check", `{"domain": "shop", "attrs": {}}`)},
		{`call="POST /v1/check/batch"`, post("/v1/check/batch", `{"requests": [{"domain": "shop"}]}`)},
		{`call="POST /v1/decide"`, post("/v1/decide?domain=shop", "")},
		{`call="GET /v1/decide" reason="query: `, send(at.HTTP, httpRequest("GET /v1/decide?domian=shop", "", ""))},
		{"all invalid", send(at.HTTP, httpRequest("GET /v1/decide?domain=shop&jwt.user=sub&token=required", forged, ""))},
		{"there is nothing at /v1/checks", post("/v1/checks", "{}")},
		{"RateLimitService reason=", post("/json", `{"domain": "shop", "descriptors": [{"entries": [{"key": "a", "value": "b"}]}]}`)},
		{"call=GetRateLimits", post("/v1/GetRateLimits", `{"requests": [{"name": "a"}]}`)},
		{`call="POST /v1/GetRateLimits"`, post("/v1/GetRateLimits", `[`)},
		{"ERR hits: ", send(at.RESP, "*3\r\n$10\r\nWEIR.CHECK\r\n$4\r\nshop\r\n$3\r\none\r\n")},
		{"Limiter/Check reason=", func() { _, _ = n.Limiter.Check(ctx, &weirv1.CheckRequest{}) }},
		{"Limiter/CheckBatch", func() { _, _ = n.Limiter.CheckBatch(ctx, &weirv1.CheckBatchRequest{Requests: costless}) }},
		{"Limiter/CheckStream", func() {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			if stream, err := n.Limiter.CheckStream(ctx); err == nil && stream.Send(&weirv1.CheckStreamRequest{Requests: costless}) == nil {
				_, _ = stream.Recv()
			}
		}},
		{"ratelimit.v2", func() {
			_ = n.Conn.Invoke(ctx, "/envoy.service.ratelimit.v2.RateLimitService/ShouldRateLimit", &emptypb.Empty{}, &emptypb.Empty{})
		}},
		{at.GRPC + `" reason="the caller uses TLS`, func() { sendBytes(t, at.GRPC, &tls.Config{}, "a") }},
		{at.RESP + `" reason="the caller uses TLS`, func() { sendBytes(t, at.RESP, &tls.Config{}, "a") }},
	})
}

func securedNode(t *testing.T, ca *certstest.Authority) *nodetest.Node {
	return nodetest.Start(t, 1, func(cfg *node.Config) {
		files := ca.Node(cfg.NodeID)
		cfg.TLSCA, cfg.TLSCert, cfg.TLSKey = ca.Files.Cert, files.Cert, files.Key
	}).Nodes[0]
}

func TestFailedHandshakesAreTroubles(t *testing.T) { bubble.Run(t, testFailedHandshakesAreTroubles) }

func testFailedHandshakesAreTroubles(t *testing.T) {
	ca, other := certstest.New(t), certstest.New(t)
	n := securedNode(t, ca)
	at, foreign := n.Addresses(), other.Dialler(other.Client("web"))
	shown := ca.Dialler(certs.Files{})
	shown.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		files := other.Client("web")
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		return &pair, err
	}
	wantTroubles(t, n, []failingCaller{
		{"the caller refuses this node's certificate", func() { sendBytes(t, at.GRPC, foreign, "a") }},
		{"the caller's certificate is refused", func() { sendBytes(t, at.RESP, shown, "a") }},
		{"the caller does not use TLS", func() { sendBytes(t, at.HTTP, nil, httpRequest("GET /v1/decide?domain=shop", "", "")) }},
	})
}

func TestScansAndHealthChecksAreNoTrouble(t *testing.T) {
	bubble.Run(t, testScansAndHealthChecksAreNoTrouble)
}

func testScansAndHealthChecksAreNoTrouble(t *testing.T) {
	for _, n := range []*nodetest.Node{nodetest.Start(t, 1).Nodes[0], securedNode(t, certstest.New(t))} {
		at := n.Addresses()
		var probes []failingCaller
		for _, addr := range []string{at.GRPC, at.HTTP, at.RESP, at.Peer, at.Gossip} {
			for _, request := range []string{
				"", "\x00\x01junk\r\n\r\n", "*1\r\n$4\r\nPING\r\n", httpRequest("GET /readyz", "", ""), httpRequest("GET /.env", "", ""),
			} {
				probes = append(probes, failingCaller{call: func() { sendBytes(t, addr, nil, request) }})
			}
		}
		callForAMinute(probes)
		if got := troublesAt(t, n); len(got) > 0 {
			t.Errorf("got the troubles %q", got)
		}
	}
}

func TestRefusedCredentialsAreTroubles(t *testing.T) {
	bubble.Run(t, testRefusedCredentialsAreTroubles)
}

// The metric has the list too. Only it can be read here without a credential.
func testRefusedCredentialsAreTroubles(t *testing.T) {
	n := nodetest.Start(t, 1, func(c *node.Config) { c.Auth, c.MetricsOpen = "on", true }).Nodes[0]
	at := n.Addresses()
	callForAMinute([]failingCaller{
		{call: func() { sendBytes(t, at.HTTP, nil, httpRequest("POST /v1/check", "", "{}")) }},
		{call: func() { sendBytes(t, at.RESP, nil, "*2\r\n$4\r\nAUTH\r\n$6\r\nweir_a\r\n") }},
		{call: func() { _, _ = n.Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop"}) }},
	})
	const want = `weir_troubles{what="a caller steadily gets no verdict"} 3`
	if got := sendBytes(t, at.HTTP, nil, "GET /metrics HTTP/1.0\r\n\r\n"); !strings.Contains(got, want) {
		t.Errorf("the metrics lack %s:\n%s", want, got)
	}
}

func TestDashboardShowsTroublesAsText(t *testing.T) { bubble.Run(t, testDashboardShowsTroublesAsText) }

func testDashboardShowsTroublesAsText(t *testing.T) {
	at := nodetest.Start(t, 1, func(c *node.Config) { c.Watch = true }).Nodes[0].Addresses().HTTP
	callForAMinute([]failingCaller{{call: func() { sendBytes(t, at, nil, httpRequest("POST /v1/check", "", `{"<em>": 1}`)) }}})
	page := sendBytes(t, at, nil, "GET /ui/ HTTP/1.0\r\nHost: localhost\r\n\r\n")
	if !strings.Contains(page, "a caller steadily gets no verdict (caller=127.0.0.1") || !strings.Contains(page, "&lt;em&gt;") {
		t.Errorf("the overview lacks the trouble, or its reason as text:\n%s", page)
	}
}
