package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

func TestVerdictsSayThatARequestHasBorrowed(t *testing.T) {
	bubble.Run(t, testVerdictsSayThatARequestHasBorrowed)
}

func testVerdictsSayThatARequestHasBorrowed(t *testing.T) {
	c := nodetest.Start(t, 1)
	c.Apply(c.Nodes[0], `domain: shop
policies:
  - {name: tenant, key: [tenant], limits: [{algorithm: token_bucket, rate: 1/day, borrow: service}]}
  - {name: service, key: [], limits: [{algorithm: token_bucket, rate: 20/day}]}
`)
	at := func(args ...string) result {
		return weirIn(t.Context(), "", append(args, "shop", "tenant=a", "--addr", c.Nodes[0].Addresses().GRPC)...)
	}
	at("check").want(t, exitOK, "allowed (ok)")
	at("check").want(t, exitOK, "allowed (ok, borrowed from a cap)")
	at("check", "-o", "json").want(t, exitOK, `"borrowed"`)
	at("policy", "explain").want(t, exitOK, "borrowed from a cap")

	client := &http.Client{Transport: &http.Transport{DialContext: netstack.Dialer(), DisableKeepAlives: true}}
	resp, err := client.Post("http://"+c.Nodes[0].Addresses().HTTP+"/v1/check", "application/json",
		strings.NewReader(`{"domain":"shop","attributes":{"tenant":"a"}}`))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if body, err := io.ReadAll(resp.Body); !strings.Contains(string(body), `"borrowed":true`) {
		t.Errorf("got %s, %v", body, err)
	}
}
