package route

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// A refund of which a part was given back before its partition was stopped has an unknown outcome. It
// must not wait: it could end as an item that was not applied, which its sender sends again.
func TestBegunRefundIsNotSentAgain(t *testing.T) {
	table := &ring.Table{Epoch: 1, Members: []ring.Member{{ID: "a", Boot: 1, State: ring.Up}}}
	store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	cfg := &Config{Stores: Stores{Own: store}}
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 10, Period: 24 * time.Hour}, Hash: bucket.Hash{Hi: 1}, Version: 1}
	charges := []bucket.Charge{{Hash: bucket.Hash{Lo: 0}, Rule: rule, Hits: 2}, {Hash: bucket.Hash{Lo: 1}, Rule: rule, Hits: 2}}
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC).UnixNano()
	refund := func() (a wire.Answer, wait bool) {
		statuses := make([]bucket.Status, 2)
		if allowed, _ := store.Take(now, charges, statuses); !allowed {
			t.Fatal("the hits are not there to be taken")
		}
		f := &wire.Frame{Header: wire.Header{Epoch: 1}, Charges: charges, Receipts: []bucket.Receipt{statuses[0].Receipt, statuses[1].Receipt}}
		store.SetState(1, bucket.Cut)
		defer store.SetState(1, bucket.Serving)
		f.Items = []wire.Item{{Ask: wire.Ask{Kind: wire.Refund}, Hop: time.Second, End: 2}}
		m := &Moment{Time: event.Time{Now: now}, View: &View{Table: table}, Leased: true}
		var r Receiver
		r.Begin(cfg, f, 0, 0, true)
		r.Decide(m, nil)
		part, todo := r.Confirm(m)
		if all := answersOf(t, part); len(all) > 0 {
			a = all[0]
		}
		return a, todo.Wait > 0
	}
	if a, wait := refund(); wait || a.Outcome != wire.Silent {
		t.Errorf("outcome %v, wait %v; want the outcome unknown at once", a.Outcome, wait)
	}
	charges[0], charges[1] = charges[1], charges[0]
	if _, wait := refund(); !wait {
		t.Error("a refund of which nothing was given back does not wait for its partition")
	}
}

// The bound holds over all frames that wait for a partition, and items that are answered make room again.
func TestParkedItemsAreBounded(t *testing.T) {
	store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	cfg := &Config{Stores: Stores{Own: store}}
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 10, Period: time.Hour}, Version: 1}
	f := &wire.Frame{Charges: []bucket.Charge{{Rule: rule, Hits: 1}}, Receipts: []bucket.Receipt{0}}
	f.Items = slices.Repeat([]wire.Item{{Ask: wire.Ask{Kind: wire.Take}, Hop: time.Second, End: 1}}, 600)
	m := &Moment{View: &View{Table: &ring.Table{Epoch: 1, Members: []ring.Member{{ID: "a", Boot: 1, State: ring.Up}}}}, Leased: true}
	round := func(r *Receiver, want int, outcome wire.Outcome) {
		t.Helper()
		r.Decide(m, nil)
		part, _ := r.Confirm(m)
		if got := answersOf(t, part); len(got) != want || slices.ContainsFunc(got, func(a wire.Answer) bool { return a.Outcome != outcome }) {
			t.Fatalf("%d answers, want %d, all %v", len(got), want, outcome)
		}
	}
	for range 2 {
		var first, second Receiver
		first.Begin(cfg, f, 0, 0, true)
		second.Begin(cfg, f, 0, 0, true)
		store.SetState(0, bucket.Cut)
		round(&first, 0, wire.Silent)
		round(&second, 1200-maxParked, wire.Silent)
		store.SetState(0, bucket.Serving)
		round(&first, 600, wire.Decided)
		round(&second, maxParked-600, wire.Decided)
	}
}

// A stream that has too many frames waiting is told that the item was not applied.
func TestFrameThatMayNotWait(t *testing.T) {
	store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	store.SetState(0, bucket.Cut)
	f := &wire.Frame{
		Charges: []bucket.Charge{{Rule: &bucket.Rule{}, Hits: 1}}, Receipts: []bucket.Receipt{0}, Items: []wire.Item{{Ask: wire.Ask{Kind: wire.Take}, Hop: time.Second, End: 1}},
	}
	m := &Moment{View: &View{Table: &ring.Table{Epoch: 1, Members: []ring.Member{{ID: "a", Boot: 1, State: ring.Up}}}}, Leased: true}
	var r Receiver
	r.Begin(&Config{Stores: Stores{Own: store}}, f, 0, 0, false)
	r.Decide(m, nil)
	if part, todo := r.Confirm(m); !todo.Done || answersOf(t, part)[0].Outcome != wire.Behind {
		t.Errorf("%+v, then %+v; want Behind at once", answersOf(t, part), todo)
	}
}
