package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

// Without a quorum a node reports the part of a limit that it may admit, which says nothing about the key's usage.
func TestCommandsShowOnlyRealUsageDuringAFault(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 3)
		c.Apply(c.Nodes[0], `domain: shop
policies:
  - {name: plan, key: [client], limits: [{name: calls, algorithm: fixed_window, rate: 9000/month}]}
  - {name: wallet, key: [user], limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]}
`)
		run := func(line string) result {
			return weir(t, append(strings.Fields(line), "--addr", c.Nodes[0].Addresses().GRPC)...)
		}
		run("check shop client=acme --hits 90").want(t, exitOK)
		lines := []string{"keys inspect shop client=acme", "check shop client=acme --peek", "policy explain shop client=acme"}
		for _, line := range lines {
			run(line).want(t, exitOK, "9,000      8,910")
		}
		run("keys reset shop user=ann").want(t, exitUsage, "give back the 0 hits")

		c.Kill(c.Nodes[1])
		c.Kill(c.Nodes[2])
		time.Sleep(30 * time.Second)
		for _, line := range lines {
			run(line).want(t, exitOK, "9,000  unknown    unknown", "degraded")
		}
		run("keys reset shop user=ann").want(t, exitUsage, "give back all hits")
		found := decode[body.Inspection](t, run(lines[0]+" -o json"))
		if b := found.Buckets[0]; !b.Degraded || b.Remaining == 0 {
			t.Errorf("the JSON has %+v, want a degraded bucket with what the node may still admit", b)
		}
	})
}
