package proxy_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const meteredTokens = `domain: site
policies:
  - {name: p, key: [], meter: true, limits: [{algorithm: fixed_window, rate: 5000/month, cost: {attribute: tokens}}]}
`

// A request reserves 1,000 and costs 40. Its only node stops before the response ends.
func TestSettlementsOutlastAnOutage(t *testing.T) {
	for _, row := range []struct {
		front  string
		outage time.Duration
		billed int64
	}{
		{"cost field", 21 * time.Second, 40},
		{"cost field", 10 * time.Minute, 40},
		{"uncounted status", 2 * time.Minute, 0},
		{"middleware", 21 * time.Second, 40},
		{"middleware", 10 * time.Minute, 40},
	} {
		bubble.Subtest(t, fmt.Sprint(row.front, " ", row.outage), func(t *testing.T) {
			var s *stage
			var weir client.Checker
			service := func(w http.ResponseWriter, _ *http.Request) {
				s.cluster.Leave(s.cluster.Nodes[0])
				w.Header().Set("X-Tokens", "40")
				w.WriteHeader(http.StatusOK)
			}
			costFields := map[string]string{"tokens": "X-Tokens"}
			s = start(t, 1, service, func(cfg *proxy.Config) {
				weir, cfg.Attributes, cfg.CostFields = cfg.Checker, []proxy.Attribute{{Name: "tokens", Value: "1000"}}, costFields
				if row.front == "uncounted status" {
					cfg.Counts, cfg.CostFields = func(status int) bool { return status != http.StatusOK }, nil
				}
			})
			stopped := s.cluster.Nodes[0]
			stopped.Config.GRPCAddr = stopped.Addresses().GRPC
			s.cluster.Apply(stopped, meteredTokens)
			if row.front == "middleware" {
				request := func(*http.Request) client.Request {
					return client.Request{Domain: "site", Attributes: []client.Attribute{client.Attr("tokens", "1000")}}
				}
				limit := client.Middleware(weir, request, client.MiddlewareOptions{CostFields: costFields})
				limit(http.HandlerFunc(service)).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
			} else {
				s.get(t, "/")
			}
			time.Sleep(row.outage)
			restarted := s.cluster.Restart(stopped)
			time.Sleep(10 * time.Second)
			watch := weirv1.NewWatchClient(nodetest.Dial(t, restarted.Addresses().GRPC))
			rows := must(watch.GetLedger(t.Context(), &weirv1.GetLedgerRequest{Domain: "site"})).GetRows()
			var used, unsettled int64
			for _, r := range rows {
				used, unsettled = used+r.GetUsed(), unsettled+r.GetUnsettled()
			}
			if used != row.billed || unsettled != 0 {
				t.Errorf("the ledger has %v, want %d used and nothing unsettled", rows, row.billed)
			}
		})
	}
}

func TestAKeptSettlementDoesNotHoldUpClose(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 1)
		c.Apply(c.Nodes[0], meteredTokens)
		weir := must(client.DialContext(t.Context(), []string{c.Nodes[0].Addresses().GRPC}))
		failures := make(chan error, 1)
		request := func(*http.Request) client.Request {
			return client.Request{Domain: "site", Attributes: []client.Attribute{client.Attr("tokens", "1000")}}
		}
		limit := client.Middleware(weir, request, client.MiddlewareOptions{
			CostFields: map[string]string{"tokens": "X-Tokens"}, OnError: func(_ *http.Request, err error) { failures <- err },
		})
		limit(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			c.Leave(c.Nodes[0])
			w.Header().Set("X-Tokens", "40")
		})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
		time.Sleep(time.Minute)
		if len(failures) > 0 {
			t.Fatalf("the settlement was given up before Close: %v", <-failures)
		}
		began := time.Now()
		if err := weir.Close(); err != nil || time.Since(began) > 5*time.Second {
			t.Errorf("Close returned %v after %v, want nil within 5s", err, time.Since(began))
		}
		if err := <-failures; !errors.Is(err, client.ErrNoNode) {
			t.Errorf("OnError got %v, want ErrNoNode", err)
		}
	})
}
