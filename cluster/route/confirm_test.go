package route

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/overlay"
	"github.com/weir-io/weir/cluster/core/event"
	"github.com/weir-io/weir/cluster/lease"
	"github.com/weir-io/weir/cluster/rights"
	"github.com/weir-io/weir/cluster/wire"
	"github.com/weir-io/weir/ring"
)

// An answer is withheld if the lease or a loan on which it was decided ends before it leaves.
func TestAnswersAreConfirmed(t *testing.T) {
	table := &ring.Table{Epoch: 1, Members: []ring.Member{{ID: "a", Boot: 1, State: ring.Up}, {ID: "b", Boot: 1, State: ring.Up}}}
	now, s := event.Time{Mono: int64(time.Minute), Now: 1e18}, &event.Situation{Self: event.Process{ID: "a", Boot: 1}, Table: table}
	loans := rights.New(new(event.Defaults()))
	asked := loans.Step(now, s)
	loans.Borrowed(s, "b", &rights.Lent{Round: asked.Round, Rows: asked.Rows})
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 10, Period: time.Hour}, Version: 1, FailMode: bucket.FailLocal}
	for _, tt := range []struct {
		name          string
		before, after bool         // whether the node has a lease
		tenure        lease.Tenure // afterwards
		pause         time.Duration
		want          wire.Outcome
	}{
		{"the lease holds", true, true, 0, time.Second, wire.Decided},
		{"the lease ends", true, false, 0, 0, wire.Silent},
		{"the lease ends and is back", true, true, 1, time.Minute, wire.Silent},
		{"the loan holds", false, false, 0, 999 * time.Millisecond, wire.Decided},
		{"the loan ends", false, false, 0, time.Second, wire.Silent},
	} {
		store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
		f := &wire.Frame{
			Charges: []bucket.Charge{{Rule: rule, Hits: 1}}, Receipts: []bucket.Receipt{0}, Items: []wire.Item{{Ask: wire.Ask{Kind: wire.Take}, Hop: time.Second, End: 1}},
		}
		m := &Moment{Time: now, View: &View{Table: table}, Leased: tt.before, Rights: loans.Held()}
		var r Receiver
		r.Begin(&Config{Stores: Stores{Own: store, Overlay: overlay.New(store, 1<<20)}}, f, 0, 0, true)
		r.Decide(m, nil)
		m.Leased, m.Tenure, m.Mono = tt.after, tt.tenure, m.Mono+int64(tt.pause)
		part, _ := r.Confirm(m)
		if got := answersOf(t, part); len(got) != 1 || got[0].Outcome != tt.want {
			t.Errorf("%s: %+v, want outcome %v", tt.name, got, tt.want)
		}
	}
}
