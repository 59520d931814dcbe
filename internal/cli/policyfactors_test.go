package cli

import (
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

func TestPolicyFactors(t *testing.T) { bubble.Run(t, testPolicyFactors) }

func testPolicyFactors(t *testing.T) {
	c := nodetest.Start(t, 1)
	addr := c.Nodes[0].Addresses().GRPC
	weir(t, "policy", "factors", "--addr", addr).want(t, exitOK, "no policy adapts")
	c.Apply(c.Nodes[0], "domain: shop\npolicies: [{name: p, key: [], limits: [{algorithm: concurrency, permits: 10}], adapt: {signal: orders, latency: 1s, min: 70%}}]")
	weir(t, "policy", "factors", "--addr", addr).want(t, exitOK, "orders", "100.0%", "silent")

	service, err := client.New([]string{addr})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = service.Close() }()
	nodetest.Eventually(t, "the factor falls", func() error {
		factor, err := service.ReportSignal(t.Context(), "shop", "orders", client.Measurements{Count: 4, Errors: 1, LatencySum: 8 * time.Second})
		if err == nil && factor != 0.7 {
			err = fmt.Errorf("factor = %v", factor)
		}
		return err
	})
	weir(t, "policy", "factors", "--addr", addr).want(t, exitOK, "70.0%", "at_min", "latency 2000.0 ms, errors 25.0%")
	weir(t, "policy", "explain", "shop", "--addr", addr).want(t, exitOK, "at 70.0% by signal orders")
}
