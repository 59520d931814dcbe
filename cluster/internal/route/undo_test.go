package route

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// A lapsingOwner is asked for 3 hits of a limit of 10 while its lease comes and goes.
type lapsingOwner struct {
	Receiver
	Moment
	config Config
	charge bucket.Charge
}

func newLapsingOwner(leased bool) *lapsingOwner {
	store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	table := &ring.Table{Epoch: 1, Members: []ring.Member{{ID: "a", Boot: 1, State: ring.Up}}}
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 10, Period: time.Hour}, Version: 1, PartitionMode: bucket.PartitionOpen}
	return &lapsingOwner{
		Moment: Moment{Time: event.Time{Now: int64(500_000 * time.Hour)}, View: &View{Table: table}, Leased: leased},
		config: Config{Stores: Stores{Own: store, Overlay: overlay.New(store, 1<<20)}},
		charge: bucket.Charge{Rule: rule, Hits: 3},
	}
}

// ask returns the status of the answer to an item, nil if the item waits.
func (o *lapsingOwner) ask(t *testing.T, kind wire.Kind, receipt bucket.Receipt) *bucket.Status {
	t.Helper()
	ask := wire.Ask{Kind: kind}
	if kind == wire.Refund {
		ask.Cancels, ask.Via = wire.Ref{Frame: 1}, wire.PassOn // it was a cancel
	}
	o.Begin(&o.config, &wire.Frame{
		Header:  wire.Header{Epoch: 1},
		Charges: []bucket.Charge{o.charge}, Receipts: []bucket.Receipt{receipt}, Items: []wire.Item{{Ask: ask, Hop: 3 * time.Second, End: 1}},
	}, o.Since, 0, true)
	return o.round(t)
}

func (o *lapsingOwner) round(t *testing.T) *bucket.Status {
	t.Helper()
	o.Decide(&o.Moment, nil)
	part, todo := o.Confirm(&o.Moment)
	if !todo.Done {
		return nil
	}
	var status [1]bucket.Status
	if a := answersOf(t, part)[0]; a.Outcome != wire.Decided || a.ReadStatuses(status[:]) != nil {
		t.Fatalf("answer %+v, want a decision", a)
	}
	return &status[0]
}

func TestCancelWaitsForTheLease(t *testing.T) {
	o := newLapsingOwner(true)
	taken := o.ask(t, wire.Take, 0)
	o.Leased = false
	if got := o.ask(t, wire.Refund, taken.Receipt); got != nil {
		t.Fatalf("without a lease: %+v, want the refund to wait", got)
	}
	o.Leased, o.Since = true, 2*time.Second
	if got := o.round(t); got == nil || got.Remaining != 10 {
		t.Errorf("with the next lease: %+v, want 10 remaining", got)
	}
}

// An owner whose takes are cancelled is slow, so its hand-overs take longer than a check may wait.
func TestCancelOutlastsASlowHandOver(t *testing.T) {
	old := newLapsingOwner(true)
	taken := old.ask(t, wire.Take, 0)
	old.config.Own.SetState(0, bucket.Cut)
	old.ask(t, wire.Refund, taken.Receipt)
	old.Since = time.Second
	if got := old.round(t); got != nil {
		t.Fatalf("during the hand-over: %+v, want the refund to wait", got)
	}
	moved := &ring.Table{Epoch: 2, Members: []ring.Member{{ID: "b"}, {ID: "a"}}}
	old.View = &View{Table: moved, Self: 1, Peers: []Peer{new(slowPeer), nil}}
	old.Decide(&old.Moment, nil)
	if _, todo := old.Confirm(&old.Moment); len(todo.Calls) != 1 || todo.Calls[0].Items[0].Kind != wire.Refund {
		t.Errorf("after the hand-over: %+v, want a refund for the new owner", todo)
	}
}

func TestRefundWaitsForALateTable(t *testing.T) {
	o := newLapsingOwner(true)
	taken, owning := o.ask(t, wire.Take, 0), o.View
	o.View = &View{Table: &ring.Table{Members: []ring.Member{{ID: "b"}, {ID: "a"}}}, Self: 1}
	o.ask(t, wire.Refund, taken.Receipt)
	o.Since = time.Second
	if got := o.round(t); got != nil {
		t.Fatalf("with an old table: %+v, want the refund to wait", got)
	}
	o.View = owning
	if got := o.round(t); got == nil || got.Remaining != 10 {
		t.Errorf("with the sender's table: %+v, want 10 remaining", got)
	}
}

func TestTakeOnRightsIsWithdrawnAfterTheLeaseIsBack(t *testing.T) {
	o := newLapsingOwner(false)
	taken := o.ask(t, wire.Take, 0)
	if due := o.config.Overlay.CloseDue(o.Now, 0); due != nil {
		t.Errorf("%+v would be sent to another owner before a cancel can arrive", due)
	}
	if _, err := o.config.Own.Heal(o.Now, "a#1", o.Now, &bucket.Chunk{Number: 1, Tallies: o.config.Overlay.Close(o.Now, 0)}); err != nil {
		t.Fatal(err)
	}
	o.Leased = true
	o.ask(t, wire.Withdraw, taken.Receipt)
	if got := o.ask(t, wire.Peek, 0); got.Remaining != 10 {
		t.Errorf("%+v, want 10 remaining", got)
	}
}
