package route

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// A slowPeer is reachable until its breaker is open.
type slowPeer struct {
	Peer
	open bool
}

func (p *slowPeer) Reachable() bool { return !p.open }

// The cancel arrives while the owner decides the take, and the owner's breaker opens meanwhile.
func TestTakeCancelledWhilePassedOnIsRefunded(t *testing.T) {
	owner := new(slowPeer)
	table := &ring.Table{Epoch: 1, Members: []ring.Member{{ID: "owner", Boot: 1, State: ring.Up}, {ID: "self", Boot: 1, State: ring.Up}}}
	m := &Moment{View: &View{Table: table, Self: 1, Named: 1, Peers: []Peer{owner, nil}}, Leased: true}
	f := &wire.Frame{
		Header: wire.Header{Number: 1}, Charges: []bucket.Charge{{Rule: &bucket.Rule{}, Hits: 1}}, Receipts: []bucket.Receipt{0},
		Items: []wire.Item{{Ask: wire.Ask{Kind: wire.Take, Via: wire.PassOn}, Hop: time.Second, End: 1}},
	}
	var r Receiver
	r.Begin(&Config{Stores: Stores{Own: bucket.NewStore(bucket.Config{Memory: 1 << 20})}, Hop: time.Second}, f, 0, 0, true)
	passed := func(want wire.Kind) *Call {
		t.Helper()
		r.Decide(m, nil)
		_, todo := r.Confirm(m)
		if len(todo.Calls) != 1 || todo.Calls[0].Items[0].Kind != want {
			t.Fatalf("to do: %+v, want a call of kind %d", todo, want)
		}
		return todo.Calls[0]
	}
	take := passed(wire.Take)
	take.Items[0].Outcome, take.Items[0].Allowed, take.Statuses[0].Receipt = wire.Decided, true, 77
	f.Items[0].Kind, owner.open, m.Since = wire.Cancel, true, 2*time.Second

	refund := passed(wire.Refund)
	if refund.Receipts[0] != 77 || !refund.Goes || refund.Until != m.Since+exchange.UndoTime {
		t.Errorf("refund: %+v, want one of receipt 77 that outlasts its caller", refund)
	}
	refund.End = Left
	r.Decide(m, nil)
	if _, todo := r.Confirm(m); !todo.Done {
		t.Errorf("after the refund: %+v, want nothing to do", todo)
	}
}
