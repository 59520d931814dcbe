package node_test

import (
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The first answers after the restart of a cluster's only node are exact, also for strict keys that are new.
func TestRestartKeepsCounts(t *testing.T) { bubble.Run(t, testRestartKeepsCounts) }

func testRestartKeepsCounts(t *testing.T) {
	const document = `domain: shop
policies: [{name: a, key: [client], partition_mode: strict, limits: [{algorithm: fixed_window, rate: 1000/366d}]}]`
	for _, off := range []bool{false, true} {
		c := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.NoLocalCopy = off })
		n := c.Nodes[0]
		check := func(client string, hits uint32) *weirv1.CheckResponse {
			t.Helper()
			r, err := n.Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client", client), Hits: hits})
			if err != nil {
				t.Fatal(err)
			}
			return r
		}
		c.Apply(n, document)
		check("some", 100)
		check("all", 1000)
		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		n = c.Restart(n)
		for client, left := range map[string]uint64{"new": 999, "some": 899, "all": 0} {
			if off { // the counts are lost, so strict admits nothing
				left = 0
			}
			if r := check(client, 1); r.GetRemaining() != left || r.GetAllowed() != (left > 0) || !off && r.GetDegraded() {
				t.Errorf("no_local_copy %v, client %s: %v, want %d left", off, client, r, left)
			}
		}
	}
}
