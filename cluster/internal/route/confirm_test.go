package route

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// An answer is withheld if the lease or a loan on which it was decided ends before it leaves.
func TestAnswersAreConfirmed(t *testing.T) {
	table, now, loans := borrower()
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 10, Period: time.Hour}, Version: 1, FailMode: bucket.FailLocal}
	strictRule := &bucket.Rule{Limit: rule.Limit, Version: 1, FailMode: bucket.FailLocal, PartitionMode: bucket.PartitionStrict}
	strictShadow := []bucket.Charge{{Hash: bucket.Hash{Hi: 1}, Rule: strictRule, Hits: 1, Shadow: true}}
	for _, tt := range []struct {
		name          string
		before, after bool         // whether the node has a lease
		tenure        lease.Tenure // afterwards
		pause         time.Duration
		beside        []bucket.Charge // further charges of the item
		want          wire.Outcome
	}{
		{"the lease holds", true, true, 0, time.Second, nil, wire.Decided},
		{"the lease ends", true, false, 0, 0, nil, wire.Silent},
		{"the lease ends and is back", true, true, 1, time.Minute, nil, wire.Silent},
		{"the loan holds", false, false, 0, 999 * time.Millisecond, nil, wire.Decided},
		{"the loan ends", false, false, 0, time.Second, nil, wire.Silent},
		{"the loan holds beside a strict shadow", false, false, 0, 999 * time.Millisecond, strictShadow, wire.Decided},
		{"the loan ends beside a strict shadow", false, false, 0, time.Second, strictShadow, wire.Silent}, // the shadow has no right to make up for it
	} {
		store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
		charges := append([]bucket.Charge{{Rule: rule, Hits: 1}}, tt.beside...)
		f := &wire.Frame{
			Charges: charges, Receipts: make([]bucket.Receipt, len(charges)),
			Items: []wire.Item{{Ask: wire.Ask{Kind: wire.Take}, Hop: time.Second, End: int32(len(charges))}},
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

// A shadow that its fail mode decides uses no right, so its right must not make up for one that has ended.
func TestFailModeOfAShadowHidesNoLostRight(t *testing.T) {
	table, now, loans := borrower()
	limit := bucket.Limit{Algorithm: bucket.FixedWindow, Count: 10, Period: time.Hour}
	for _, mode := range []bucket.FailMode{bucket.FailLocal, bucket.FailOpen, bucket.FailClosed} {
		store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
		stores := Stores{Own: store, Overlay: overlay.New(store, 1<<20)}
		charges := []bucket.Charge{
			{Rule: &bucket.Rule{Limit: limit, Version: 1, FailMode: bucket.FailLocal}, Hits: 1},
			{Rule: &bucket.Rule{Limit: limit, Version: 1, FailMode: mode}, Hits: 1, Hash: bucket.Hash{Hi: 1}, Shadow: true},
		}
		m := &Moment{Time: now, View: &View{Table: table}, Rights: loans.Held()}
		d := stores.decide(m, request{kind: wire.Take, via: wire.OnRights, failing: true, charges: charges, statuses: make([]bucket.Status, 2)})
		for pause, want := range map[time.Duration]bool{999 * time.Millisecond: true, time.Second: false} { // the loan lasts 1 s
			m.Mono = now.Mono + int64(pause)
			if got := d.basis.holds(m, charges); !d.Allowed || got != want {
				t.Errorf("fail mode %v, after %v: allowed %t, the basis holds %t; want true, %t", mode, pause, d.Allowed, got, want)
			}
		}
	}
}

// borrower returns a table of a and b, a time, and the rights of a, which has just borrowed that of b.
func borrower() (*ring.Table, event.Time, *shares.Machine) {
	table := &ring.Table{Epoch: 1, Members: []ring.Member{{ID: "a", Boot: 1, State: ring.Up}, {ID: "b", Boot: 1, State: ring.Up}}}
	now, s := event.Time{Mono: int64(time.Minute), Now: 1e18}, &event.Situation{Self: event.Process{ID: "a", Boot: 1}, Table: table}
	loans := shares.New(new(event.Defaults()))
	asked := loans.Step(now, s)
	loans.Borrowed(s, "b", &shares.Lent{Round: asked.Round, Rows: asked.Rows})
	return table, now, loans
}
