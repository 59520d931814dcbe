package integration

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/api/resp"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type shopAlone struct{}

func (shopAlone) HasDocument(domain string) bool { return domain == "shop" }

// A queue without processors refuses every call, and names its domain without decoding it.
func TestEveryFrontEndRefusesUnderOverload(t *testing.T) {
	bubble.Run(t, testEveryFrontEndRefusesUnderOverload)
}

func testEveryFrontEndRefusesUnderOverload(t *testing.T) {
	n, ctx := apitest.Open(t, apitest.Shop), t.Context()
	n.Budget.Queue, n.Budget.Domains = fairqueue.New(fairqueue.Config{Shed: n.Budget.Shed}), shopAlone{}
	refused := func(what string, said any) {
		t.Helper()
		if text := fmt.Sprint(said); !strings.Contains(text, "overloaded: ") || !strings.Contains(text, "retry in 100 ms") {
			t.Errorf("%s: got %s, want a refusal for overload", what, text)
		}
	}
	one := apitest.Request("shop", "client", "acme")
	many := slices.Repeat([]*weirv1.CheckRequest{one}, 1000)
	_, err := n.Client.Check(ctx, one)
	refused("Check", err)
	_, err = n.Client.CheckBatch(ctx, &weirv1.CheckBatchRequest{Requests: many})
	refused("CheckBatch", err)
	_, err = n.Raw(ctx, "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit", []byte("\x0a\x04shop\xff"))
	refused("Envoy, malformed", err)
	_, err = n.Raw(ctx, "/pb.gubernator.V1/GetRateLimits", []byte("\xff"))
	refused("Gubernator, malformed", err)

	stream, err := n.Client.CheckStream(ctx)
	if err == nil {
		err = stream.Send(&weirv1.CheckStreamRequest{Id: 7, Requests: many})
	}
	if err != nil {
		t.Fatal(err)
	}
	answer, err := stream.Recv()
	if refused("CheckStream", answer.GetError().GetMessage()); answer.GetId() != 7 {
		t.Errorf("the refusal has the id %d (%v), want 7", answer.GetId(), err)
	}

	for _, path := range []string{"/v1/check", "/v1/check/batch", "/json", "/v1/GetRateLimits"} {
		a := n.Do(t, http.MethodPost, path, `{"domain": "shop", malformed`)
		if refused(path, a.Text); a.StatusCode != http.StatusServiceUnavailable || a.Header.Get("Retry-After") == "" {
			t.Errorf("%s: got %d with %v, want 503 with Retry-After", path, a.StatusCode, a.Header)
		}
	}

	replies := askRedisOf(t, n, "WEIR.CHECK shop 1 client acme\r\nPING\r\nQUIT\r\n")
	if refused("Redis", replies); !strings.HasSuffix(replies, "+PONG\r\n+OK\r\n") {
		t.Errorf("Redis: got %q, want the other commands answered", replies)
	}

	const name = "weir_overload_refused_total"
	want := `# HELP ` + name + ` Calls that were refused because the node could not start them in time, by their domain and caller.
# TYPE ` + name + ` counter
` + name + `{caller="127.0.0.1",domain="_unknown"} 3
` + name + `{caller="127.0.0.1",domain="shop"} 7
`
	if err := testutil.CollectAndCompare(n.Budget.Shed, strings.NewReader(want), name); err != nil {
		t.Error(err)
	}
	nodetest.Eventually(t, "all memory to be returned", poll.True(func() bool { return n.Budget.Used() == 0 }))
	b := limiter.Batch{Requests: []limiter.Request{{Domain: "shop", Attributes: codec.Attributes(one.GetAttributes())}}}
	if n.Limiter.Check(ctx, &b); b.Verdicts[0].Limits[0].Remaining != 4 {
		t.Errorf("the refused calls took hits: %+v", b.Verdicts[0].Limits[0].Status)
	}
}

func askRedisOf(t *testing.T, n *apitest.Node, commands string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := resp.New(resp.Config{Limiter: n.Limiter, Budget: n.Budget})
	go func() { _ = server.Serve(l) }()
	defer func() { _ = server.Shutdown(t.Context()) }()
	replies, err := io.ReadAll(sendRaw(t, l.Addr().String(), commands))
	if err != nil {
		t.Fatal(err)
	}
	return string(replies)
}

// sendRaw writes text to a new connection, which stays open.
func sendRaw(t *testing.T, addr, text string) net.Conn {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
	return c
}

const yearlyQuota = `domain: shop
policies: [{name: quota, key: [client], fail_mode: %s, limits: [{algorithm: token_bucket, rate: %d/366d}]}]`

// allowedOf returns how many of n requests are allowed without being degraded.
func allowedOf(t *testing.T, at weirv1.LimiterClient, n int, request func(i int) *weirv1.CheckRequest) (allowed int) {
	t.Helper()
	batch := new(weirv1.CheckBatchRequest)
	for i := range n {
		batch.Requests = append(batch.Requests, request(i))
	}
	answer, err := at.CheckBatch(t.Context(), batch)
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range answer.GetResponses() {
		if v.GetAllowed() && !v.GetDegraded() {
			allowed++
		}
	}
	return allowed
}

func TestRepeatedDenialsEndWhenThereIsRoom(t *testing.T) {
	bubble.Run(t, testRepeatedDenialsEndWhenThereIsRoom)
}

func testRepeatedDenialsEndWhenThereIsRoom(t *testing.T) {
	c := nodetest.Start(t, 2)
	c.Apply(c.Nodes[0], fmt.Sprintf(yearlyQuota, "local", 10))
	var clients []weirv1.LimiterClient
	for _, n := range c.Nodes {
		clients = append(clients, weirv1.NewLimiterClient(nodetest.Dial(t, n.Addresses().GRPC)))
	}
	hot := func(int) *weirv1.CheckRequest { return apitest.Request("shop", "client", "acme") }
	floodAllows := func(after string, at weirv1.LimiterClient, want int) {
		t.Helper()
		if got := allowedOf(t, at, 50, hot); got != want {
			t.Errorf("after %s, %d checks were allowed, want %d", after, got, want)
		}
	}
	floodAllows("the start", clients[0], 10)
	asked := 0 // becomes the node that does not own the key
	nodetest.Eventually(t, "a repeated denial", poll.True(func() bool {
		asked = 1 - asked
		floodAllows("the limit", clients[asked], 0)
		floodAllows("the limit", clients[asked], 0)
		return metricsHave(c.Nodes[asked].Addresses().HTTP, []string{"weir_denials_repeated_total 0"}) != nil
	}))
	at, owner := clients[asked], clients[1-asked]

	refund := hot(0)
	refund.Refund, refund.Hits = true, 3
	if _, err := at.Check(t.Context(), refund); err != nil {
		t.Fatal(err)
	}
	floodAllows("a refund through the same node", at, 3)
	if _, err := owner.Reset(t.Context(), &weirv1.ResetRequest{Domain: "shop", Attributes: refund.GetAttributes()}); err != nil {
		t.Fatal(err)
	}
	floodAllows("a reset through another node", at, 10)
	c.Apply(c.Nodes[asked], fmt.Sprintf(yearlyQuota, "local", 15))
	floodAllows("a change of policy", at, 5)
}

func TestInventedDomainsShareOneAccount(t *testing.T) {
	bubble.Run(t, testInventedDomainsShareOneAccount)
}

func testInventedDomainsShareOneAccount(t *testing.T) {
	c := nodetest.Start(t, 1, func(c *node.Config) { c.BucketMemory = 4 << 20 })
	c.Apply(c.Nodes[0], fmt.Sprintf(yearlyQuota, "closed", 10))
	conn, addr := nodetest.Dial(t, c.Nodes[0].Addresses().GRPC), c.Nodes[0].Addresses().HTTP
	at, kept := weirv1.NewLimiterClient(conn), 0
	for round := range 3 {
		kept += allowedOf(t, at, 5000, func(i int) *weirv1.CheckRequest {
			return &weirv1.CheckRequest{Domain: fmt.Sprint("tenant-", 5000*round+i), Limit: &weirv1.InlineLimit{
				Name: "n", Key: []byte("k"), Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 10, Period: 86400,
			}}
		})
	}
	if kept < 3000 || kept > 5000 {
		t.Errorf("%d domains got a bucket and a rule in 4 MiB, want about 4,000", kept)
	}
	customer := func(i int) *weirv1.CheckRequest { return apitest.Request("shop", "client", fmt.Sprint(i)) }
	if got := allowedOf(t, at, 1000, customer); got != 1000 {
		t.Fatalf("%d of 1000 new customers of another domain were allowed", got)
	}

	// Customers beyond the memory are denied by the fail mode. They have violated nothing.
	denied := 20_000 - allowedOf(t, at, 10_000, customer) -
		allowedOf(t, at, 10_000, func(i int) *weirv1.CheckRequest { return customer(10_000 + i) })
	if err := metricsHave(addr, []string{fmt.Sprint("weir_unavailable_total ", denied)}); err != nil || denied == 0 {
		t.Errorf("%d customers were denied: %v", denied, err)
	}
	list, err := weirv1.NewWatchClient(conn).ListViolations(t.Context(), &weirv1.ListViolationsRequest{Domain: "shop"})
	if err != nil || len(list.GetViolations()) > 0 {
		t.Errorf("got %d violations, %v; want none", len(list.GetViolations()), err)
	}
}

func TestLoginFormsReserveNoMemory(t *testing.T) { bubble.Run(t, testLoginFormsReserveNoMemory) }

func testLoginFormsReserveNoMemory(t *testing.T) {
	n := apitest.New(t)
	reached := make(chan int64)
	n.HTTP.HandlePages("/ui/", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached <- n.Budget.Used() }))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = n.HTTP.Serve(l) }()
	t.Cleanup(func() { _ = n.HTTP.Shutdown(t.Context()) })
	sendRaw(t, l.Addr().String(), "POST /ui/login HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4000000\r\n\r\n")
	if used := <-reached; used != 0 {
		t.Errorf("%d bytes were reserved before the dashboard knew the caller", used)
	}
}

func TestTheEditorRefusesALongTextWithoutRepeatingIt(t *testing.T) {
	bubble.Run(t, testTheEditorRefusesALongTextWithoutRepeatingIt)
}

func testTheEditorRefusesALongTextWithoutRepeatingIt(t *testing.T) {
	s := startPolicySite(t, policyShop)
	s.visit("/ui/policies/shop/~edit", "version=1&text="+strings.Repeat("x", 4_500_000), http.StatusRequestEntityTooLarge, "4 MiB", "!xxxx")
}

// A slow machine only makes the refusals later, so it cannot fail this test.
func TestRefusalsOfLargeBatchesAreHeldBack(t *testing.T) {
	bubble.Run(t, testRefusalsOfLargeBatchesAreHeldBack)
}

func testRefusalsOfLargeBatchesAreHeldBack(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	n.Budget.Queue = fairqueue.New(fairqueue.Config{Timeout: time.Minute, Shed: n.Budget.Shed})
	long := strings.Repeat("a", 900_000)
	batch := &weirv1.CheckBatchRequest{Requests: []*weirv1.CheckRequest{apitest.Request("shop", "client", long)}}
	for name, call := range map[string]func() any{
		"HTTP": func() any { return n.Do(t, http.MethodPost, "/v1/check/batch", long).Text },
		"gRPC": func() any {
			_, err := n.Client.CheckBatch(t.Context(), batch)
			return err
		},
	} {
		var longest time.Duration
		for calls := 0; calls < 20 && longest < 150*time.Millisecond; calls++ {
			began := time.Now()
			if said := fmt.Sprint(call()); !strings.Contains(said, "overloaded: ") {
				t.Fatalf("%s: got %.200s, want a refusal for overload", name, said)
			}
			longest = max(longest, time.Since(began))
		}
		if longest < 150*time.Millisecond {
			t.Errorf("%s: the slowest of 20 refusals took %v, want one that is held back", name, longest)
		}
	}
}
