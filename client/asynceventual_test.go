package client_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// The key is normalised, so its first request goes to a node.
	asyncEventualPolicies = `domain: site
policies:
  - {name: user, key: [{client: [lower]}], consistency: eventual, limits: [{algorithm: fixed_window, rate: 6000/366d}]}
`
	asyncEventualLimit = 6000
	asyncEventualKeys  = 10 // so that the asked node does not own some
)

func withEventualAsync(t *testing.T, test func(*testing.T, *client.Async, *nodetest.Cluster)) {
	bubble.Run(t, func(t *testing.T) {
		cluster := nodetest.Start(t, 3)
		cluster.Apply(cluster.Nodes[0], asyncEventualPolicies)
		cluster.Agree(10 * time.Second)
		c, err := client.New([]string{cluster.Nodes[0].Addresses().GRPC})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		a := client.NewAsync(c, client.AsyncOptions{OnError: func(err error) { t.Error(err) }})
		defer func() { _ = a.Close() }()
		if _, err := a.Check(t.Context(), ask("first", "/")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // its report tells the client of the policy
		test(t, a, cluster)
	})
}

// A node that knows nothing of a spent key estimates that it is unused. An Async must not admit a share of that.
func TestAsyncAdmitsNothingByAnEstimate(t *testing.T) {
	withEventualAsync(t, func(t *testing.T, a *client.Async, cluster *nodetest.Cluster) {
		const nodeAllowance = asyncEventualLimit / (20 * 3)
		for key := range asyncEventualKeys {
			who := fmt.Sprint(key)
			spend := &weirv1.CheckRequest{Domain: "site", Attributes: []*weirv1.Attribute{{Key: "client", Value: who}}, Hits: asyncEventualLimit}
			if _, err := cluster.Nodes[1].Limiter.Check(t.Context(), spend); err != nil {
				t.Fatal(err)
			}
			passed := 0
			for range 3 * nodeAllowance {
				v, err := a.Check(t.Context(), ask(who, "/"))
				if err != nil {
					t.Fatal(err)
				}
				if v.Allowed {
					passed++
				}
			}
			if passed > nodeAllowance {
				t.Errorf("%d requests of the spent key %s passed, want at most the node's %d", passed, who, nodeAllowance)
			}
		}
	})
}

func TestAsyncStopsAskingAfterAnEstimate(t *testing.T) {
	withEventualAsync(t, func(t *testing.T, a *client.Async, _ *nodetest.Cluster) {
		for round := range 12 {
			for key := range asyncEventualKeys {
				v, err := a.Check(t.Context(), ask(fmt.Sprint(key), "/"))
				if err != nil || !v.Allowed || round >= 10 && v.Estimated {
					t.Errorf("round %d, key %d: %+v, %v; want it allowed, and in the end by its owner's count", round, key, v, err)
				}
			}
			time.Sleep(30 * time.Millisecond)
		}
	})
}
