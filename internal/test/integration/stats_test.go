package integration

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestRealNodesAnswerForAllAndKeepTheirHours(t *testing.T) {
	bubble.Run(t, testRealNodesAnswerForAllAndKeepTheirHours)
}

func testRealNodesAnswerForAllAndKeepTheirHours(t *testing.T) {
	c := nodetest.Start(t, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	c.Apply(a, "domain: shop\npolicies:\n  - {name: all, key: [], limits: [{name: l, algorithm: token_bucket, rate: 3/d}]}\n")
	for _, n := range []*nodetest.Node{a, b, a, b, b} {
		if _, err := n.Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop"}); err != nil {
			t.Fatal(err)
		}
	}
	counted := func() error {
		res, err := weirv1.NewWatchClient(a.Conn).GetStats(t.Context(), &weirv1.GetStatsRequest{Window: "7d"})
		if all := res.GetTotals(); err != nil || len(res.GetNodes()) != 2 || all.GetChecks() != 5 || all.GetDenied() != 2 || all.GetP99() <= 0 {
			return fmt.Errorf("got %v from %v and error %w, want 5 checks, 2 denials and a latency from both", all, res.GetNodes(), err)
		}
		return nil
	}
	if err := counted(); err != nil {
		t.Fatal(err)
	}
	c.Kill(b)
	c.Restart(b)
	nodetest.Eventually(t, "the counts of the restarted node", counted)
}
