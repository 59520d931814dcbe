package node_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestFeedsFillListsAfterTheSeed(t *testing.T) { bubble.Run(t, testFeedsFillListsAfterTheSeed) }

func testFeedsFillListsAfterTheSeed(t *testing.T) {
	server := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "192.0.2.0/24 ; SBL1\n")
	}))
	defer server.Close()
	cfg := nodetest.Config(t, "n1")
	cfg.Feeds = written(t, "feeds: [{domain: shop, list: drop}]")
	refused(t, cfg, "--feeds: "+cfg.Feeds+":1: a feed has one source")

	cfg.Policies = written(t, `domain: shop
policies:
  - name: impostors
    when: 'attr["agent.class"] == "bot" && attr["agent.verified"] == "false"'
    key: []
    limits: [{algorithm: fixed_window, rate: 0/s}]
`)
	cfg.Feeds = written(t, fmt.Sprintf("feeds:\n  - {domain: '*', list: 'bot:googlebot', file: %q}\n"+
		"  - {domain: shop, list: drop, url: %q, action: block}\n",
		written(t, `{"prefixes":[{"ipv4Prefix":"198.51.100.0/24"}]}`), server.URL))
	n, err := node.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Kill()
	limiter := weirv1.NewLimiterClient(nodetest.Dial(t, n.Addresses().GRPC))
	for _, tt := range []struct {
		ip, agent string
		allowed   bool
	}{
		{"192.0.2.7", "curl/8", false},
		{"203.0.113.7", "curl/8", true},
		{"203.0.113.7", "Googlebot/2.1", false},
		{"198.51.100.7", "Googlebot/2.1", true},
	} {
		nodetest.Eventually(t, fmt.Sprint(tt), func() error {
			in := &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client_ip", tt.ip, "user_agent", tt.agent)}
			got, err := limiter.Check(t.Context(), in)
			if err == nil && got.GetAllowed() != tt.allowed {
				return fmt.Errorf("the answer is %v", got)
			}
			return err
		})
	}
}
