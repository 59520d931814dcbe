package policystore

import (
	"fmt"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/bubble"
)

// Every node, also one that restarts from its disk, knows since when a limit has its numbers and
// what was to become of its counts.
func TestUsageOfChanges(t *testing.T) { bubble.Run(t, testUsageOfChanges) }

func testUsageOfChanges(t *testing.T) {
	c := newTestCluster(t)
	n := c.voters(1)[0]
	apply := func(rate int, usage bucket.Carry) {
		in := change(Document{Text: fmt.Sprintf("domain: shop\npolicies:\n  - name: p\n    key: [client]\n    limits:\n      - {name: a, algorithm: token_bucket, rate: %d/s}\n      - {name: b, algorithm: sliding_log, rate: 7/1h}\n", rate)})
		in.Usage = usage
		n.mustApply(in)
	}
	check := func(when string, n *testNode) {
		t.Helper()
		limits := n.Policies().Policies[0].Limits
		if a, b := limits[0].Rule, limits[1].Rule; a.Version != 3 || a.Carry != bucket.Proportional || a.AfreshSince != 2 || b.Version != 1 || b.Carry != bucket.Additive || b.AfreshSince != 0 {
			t.Errorf("%s: limit a is of version %d, carried %d, afresh since %d; b of %d, %d, %d", when, a.Version, a.Carry, a.AfreshSince, b.Version, b.Carry, b.AfreshSince)
		}
	}
	apply(1, bucket.Additive)
	apply(2, bucket.Afresh)
	apply(3, bucket.Proportional)
	agree(t, n)
	check("after the changes", n)
	n.stop()
	check("after a restart", c.start(n.id, n.path))
}
