package cli

import (
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

func TestForgetPrintsWhatIsNotBilled(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 1)
		c.Apply(c.Nodes[0], `domain: api
policies:
  - {name: plan, key: [client], meter: true, limits: [{name: budget, algorithm: fixed_window, rate: 5000/month}]}`)
		addr := "--addr=" + c.Nodes[0].Addresses().GRPC
		weir(t, "check", "api", "client=acme", "--hits=1900", addr).want(t, exitOK)
		weir(t, "check", "api", "client=other", "--hits=5", addr).want(t, exitOK)
		weir(t, "keys", "forget", "client=acme", addr).want(t, exitOK, "not billed yet: 1,900 hits of api/plan/budget")
	})
}
