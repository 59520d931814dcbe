package route

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/ring"
)

// fillOverlay gives a node an overlay that has room for the bookings of some charges, but not for their buckets.
func fillOverlay(cfg *Config, now int64, charges []bucket.Charge) {
	cfg.Overlay = overlay.New(cfg.Own, 64<<10)
	for i := range charges {
		cfg.Overlay.Defer(now, &charges[i], 0, 0)
	}
	other := bucket.Charge{Hash: bucket.Hash{Lo: unreplicated + 1}, Rule: charges[0].Rule, Day: charges[0].Day}
	for hasRoom := true; hasRoom; other.Hash.Hi++ {
		_, hasRoom = cfg.Overlay.Defer(now, &other, 0, 0)
	}
}

// A node that does not reach an owner decides the limits of one item apart, by their replicas and their modes. It then
// has to undo the bookings of those that allowed the item, also of those that counted nothing.
func TestAnItemIsBilledOnlyIfItIsAllowed(t *testing.T) {
	failMode := rapid.SampledFrom([]bucket.FailMode{bucket.FailLocal, bucket.FailOpen, bucket.FailClosed})
	partitionMode := rapid.SampledFrom([]bucket.PartitionMode{bucket.PartitionBalanced, bucket.PartitionOpen, bucket.PartitionStrict})
	rapid.Check(t, func(t *rapid.T) {
		cfg, m := beforeALoanEnds()
		m.View.Table.Rows[unreplicated] = ring.Row{Owner: 1, Replica: ring.None}
		if rapid.Bool().Draw(t, "an owner without a lease") {
			m.Leased = false
			m.View.Table.Rows[borrowed] = ring.Row{Owner: 0, Replica: 1}
		}
		first := drawItems(t, m.Now)[0][0]
		first.Intent = bucket.Ask // a report is never given back
		charges := make([]bucket.Charge, rapid.IntRange(2, 4).Draw(t, "limits"))
		for i := range charges {
			c := first
			c.Hash = bucket.Hash{Hi: uint64(i), Lo: rapid.Uint64Range(borrowed, unreplicated).Draw(t, "partition")}
			c.Rule = &bucket.Rule{Limit: first.Rule.Limit, Version: first.Rule.Version, Meter: first.Rule.Meter}
			c.Rule.FailMode, c.Rule.PartitionMode = failMode.Draw(t, "fail mode"), partitionMode.Draw(t, "partition mode")
			c.Shadow = rapid.Bool().Draw(t, "shadow")
			if rapid.Bool().Draw(t, "exceeds") {
				c.Hits = c.Rule.Limit.Count + 1
			}
			charges[i] = c
		}
		full := rapid.Bool().Draw(t, "full memory")
		if full {
			fillOverlay(cfg, m.Now, charges)
		}
		items := []charge.Item{{End: int32(len(charges))}}
		batch := charge.Batch{Charges: charges, Statuses: make([]bucket.Status, len(charges)), Items: items}
		var b Batch
		for todo := b.Take(cfg, m, &batch, []int32{0}); !todo.Done; {
			todo = b.Step(m)
		}
		got, want := owedBy(cfg, m.Now), owed{}
		if items[0].Allowed {
			want.add(charges)
			want.counted = got.counted // that depends on the modes
			if full {
				want.reserved = 0
			}
		}
		if got != want {
			t.Errorf("the verdict is %+v with %+v, and the owner gets %+v, want %+v", items[0], batch.Statuses, got, want)
		}
	})
}
