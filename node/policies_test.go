package node_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// Plans warn of settings that nodes lack, and a bypass shows in explanations and in the history.
func TestOperatorIsTold(t *testing.T) { bubble.Run(t, testOperatorIsTold) }

func testOperatorIsTold(t *testing.T) {
	c := nodetest.Start(t, 2, func(cfg *node.Config) { cfg.NoLocalCopy = true })
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	api := &apitest.Node{URL: "http://" + c.Nodes[0].Addresses().HTTP}
	says := func(method, path, body, want string) {
		t.Helper()
		poll.Eventually(t, method+" "+path+" to say "+want, func() error {
			if got := api.Do(t, method, path, body); !strings.Contains(got.Text, want) {
				return fmt.Errorf("%d %s", got.StatusCode, got.Text)
			}
			return nil
		})
	}
	const text = "domain: shop\npolicies: [{name: p, key: [geo.country], cold_start: replay, limits: [{algorithm: fixed_window, rate: 1/day}]}]"
	says("PUT", "/v1/policies/shop?dry_run=1", text, "geo_db is not set on n1, n2")
	says("PUT", "/v1/policies/shop", text, "replay needs snapshots")
	says("POST", "/v1/emergencies", `{"name":"e","bypass":["shop/p"],"for":"1h","change_reason":"test"}`, "policy_version")
	says("POST", "/v1/explain", `{"domain":"shop"}`, "bypassed by emergency:e")
	says("DELETE", "/v1/emergencies/e", "", "policy_version")
	says("GET", "/v1/policies/shop/history", "", "end emergency e")
	says("GET", "/v1/policies/shop/history?policy=p", "", "start emergency e")
}
