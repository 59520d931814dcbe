package route

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// A take had limits in two partitions of one owner, which hands the second one over.
func TestCancelFollowsEachPartition(t *testing.T) {
	for _, arrives := range []string{"during", "after"} {
		t.Run(arrives+" the hand-over", func(t *testing.T) {
			o := newLapsingOwner(true)
			charges := []bucket.Charge{o.charge, o.charge}
			charges[1].Hash.Lo = 1
			moving := charges[1].Hash.Partition()
			statuses := make([]bucket.Status, 2)
			for range 2 { // the hits of the first take must stay
				o.config.Own.Take(o.Now, charges, statuses)
			}
			o.config.Own.SetState(moving, bucket.Cut)
			cancel := wire.Ask{Kind: wire.Refund, Via: wire.PassOn, Cancels: wire.Ref{Frame: 1}}
			o.Begin(&o.config, &wire.Frame{
				Charges:  charges,
				Receipts: []bucket.Receipt{statuses[0].Receipt, statuses[1].Receipt},
				Items:    []wire.Item{{Ask: cancel, Hop: 3 * time.Second, End: 2}},
			}, 0, 0, true)
			answers := 0
			round := func() Todo {
				o.Decide(&o.Moment, nil)
				part, todo := o.Confirm(&o.Moment)
				if part != nil {
					answers += len(answersOf(t, part))
				}
				return todo
			}
			if arrives == "during" && round().Done {
				t.Fatal("the refund has ended, want it to wait")
			}

			moved := &ring.Table{Epoch: 2, Members: []ring.Member{{ID: "a", Boot: 1, State: ring.Up}, {ID: "b"}}}
			moved.Rows[moving].Owner = 1
			o.View = &View{Table: moved, Peers: []Peer{nil, new(slowPeer)}}
			calls := round().Calls
			if len(calls) != 1 || !slices.Equal(calls[0].Charges, charges[1:]) {
				t.Fatalf("calls: %+v, want one with only the second charge", calls)
			}
			calls[0].Items[0].Outcome = wire.Decided
			if done := round().Done; !done || answers != 1 {
				t.Errorf("done: %v after %d answers, want true after 1", done, answers)
			}
			o.config.Own.Peek(o.Now, charges[:1], statuses[:1])
			if got := statuses[0].Remaining; got != 7 {
				t.Errorf("the first limit has %d remaining, want 7", got)
			}
		})
	}
}
