package route

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/charge"
	"github.com/weir-io/weir/ring"
)

// A node that reaches neither owner nor replica decides the limits that fail open apart from the others.
func TestADeniedItemIsNotBilledInAnyFailMode(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg, m := beforeALoanEnds()
		m.View.Table.Rows[borrowed].Replica = ring.None
		mode := rapid.SampledFrom([]bucket.FailMode{bucket.FailLocal, bucket.FailOpen, bucket.FailClosed})
		charges := drawItems(t, m.Now)[0]
		denies := charges[0]
		denies.Hash, denies.Hits = bucket.Hash{Lo: borrowed}, denies.Rule.Limit.Count+1
		for i := range charges {
			charges[i].Rule = new(*charges[i].Rule)
			charges[i].Rule.FailMode = mode.Draw(t, "fail mode")
		}
		charges = rapid.Permutation(append(charges, denies)).Draw(t, "order")
		for i := range charges {
			charges[i].Intent = bucket.Ask
		}
		batch := charge.Batch{Charges: charges, Statuses: make([]bucket.Status, len(charges)), Items: []charge.Item{{End: int32(len(charges))}}}
		var b Batch
		for todo := b.Take(cfg, m, &batch, []int32{0}); !todo.Done; {
			todo = b.Step(m)
		}
		if got := owedBy(cfg, m.Now); got != (owed{}) || batch.Items[0].Allowed {
			t.Errorf("the verdict is %+v, and the owner gets %+v", batch.Items[0], got)
		}
	})
}
