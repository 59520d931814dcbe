package client_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/node/nodetest"
)

// docs/go.md shows this test.
func TestTheLimitEndsWithTheMinute(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		cluster := nodetest.Start(t, 1)
		cluster.Apply(cluster.Nodes[0], `
domain: shop
policies: [{name: login, key: [user], partition_mode: balanced, limits: [{algorithm: fixed_window, rate: 1/m}]}]`)
		weir, err := client.Dial(cluster.Nodes[0].Addresses().GRPC)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = weir.Close() }()

		for _, want := range []bool{true, false, true} { // at 0, 40 and 80 s
			if got, err := weir.Allow(t.Context(), "shop", client.Attr("user", "ann")); got != want || err != nil {
				t.Errorf("allowed: %t, %v; want %t", got, err, want)
			}
			time.Sleep(40 * time.Second)
		}
	})
}
