package heal_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/heal"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/ring"
)

var rule = &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 100, Period: time.Hour}, Version: 1}

type node struct {
	*heal.Machine
	event.Situation
	store   *bucket.Store
	overlay *overlay.Overlay
}

var processes = []event.Process{{ID: "a", Boot: 1}, {ID: "b", Boot: 1}, {ID: "c", Boot: 1}}

// tableOf returns a table in which one member owns all partitions.
func tableOf(owner int16) *ring.Table {
	table := ring.Empty(1)
	for _, p := range processes {
		table.Members = append(table.Members, ring.Member{ID: p.ID, Boot: p.Boot, State: ring.Up})
	}
	for p := range table.Rows {
		table.Rows[p].Owner = owner
	}
	return table
}

func newNode(place int, owner int16) *node {
	n := &node{store: bucket.NewStore(bucket.Config{Memory: 64 << 20})}
	n.overlay = overlay.New(n.store, 16<<20)
	n.Machine = heal.New(n.store, n.overlay)
	n.Situation = event.Situation{Self: processes[place], Table: tableOf(owner), Alive: slices.Delete(slices.Clone(processes), place, place+1), Leased: true}
	return n
}

func at(ms int64) event.Time {
	return event.Time{Mono: ms * 1e6, Now: int64(500_000*time.Hour) + ms*1e6}
}

func key(i uint64) *bucket.Charge {
	return &bucket.Charge{Hash: bucket.Hash{Hi: i, Lo: i}, Rule: rule, Hits: 1}
}

func (n *node) admit(c *bucket.Charge) { n.overlay.Charge(new(bucket.Status), at(0).Now, c, 100, true) }

func (n *node) step(ms int64) []heal.Send { return n.Step(at(ms), &n.Situation, reach.Map{}.Leased) }

// deliver steps the node, which must have a delivery for another one, and returns the answer.
func (n *node) deliver(t testing.TB, ms int64, to *node) *heal.Delivered {
	t.Helper()
	sends := n.step(ms)
	if len(sends) != 1 || sends[0].To != to.Self {
		t.Fatalf("at %d ms: %+v, want one delivery to %v", ms, sends, to.Self)
	}
	return to.Received(at(ms), &to.Situation, n.Self, sends[0].Delivery)
}

func (n *node) wantCount(t testing.TB, c *bucket.Charge, want int64) {
	t.Helper()
	var status bucket.Status
	if n.store.Base(&status, at(0).Now, c, 0); 100-status.Remaining != want {
		t.Errorf("%v counts %d, want %d", n.Self, 100-status.Remaining, want)
	}
}

func TestChunkIsSentUntilItIsAcknowledged(t *testing.T) {
	sender, owner := newNode(0, 1), newNode(1, 1)
	sender.admit(key(1))
	if owner.Leased = false; sender.deliver(t, 0, owner) != nil {
		t.Error("an owner without a lease answers")
	}
	owner.Leased = true
	first := sender.deliver(t, 500, owner)
	sender.Acknowledged(processes[2], first) // not its receiver
	if sender.admit(key(1)); sender.step(600) != nil {
		t.Error("a second chunk is sent before the first is acknowledged")
	}
	sender.Acknowledged(owner.Self, sender.deliver(t, 1000, owner))
	owner.wantCount(t, key(1), 1)
	second := sender.deliver(t, 1050, owner)
	if sender.Acknowledged(owner.Self, first); sender.Unsent() != 1 {
		t.Error("the answer to the first chunk counts for the second")
	}
	sender.Acknowledged(owner.Self, second)
	owner.wantCount(t, key(1), 2)
	if got := sender.Stats(); got != (heal.Stats{Delivered: 2, Resent: 2, Ignored: 2}) || sender.Unsent() != 0 {
		t.Errorf("%+v with %d unsent, want two chunks delivered, the first resent twice, and two answers ignored", got, sender.Unsent())
	}
	if got := owner.Stats(); got != (heal.Stats{Ignored: 1}) {
		t.Errorf("the owner: %+v, want one chunk ignored", got)
	}
}

func TestChunkWaitsForANoteOfItsOwner(t *testing.T) {
	sender, owner := newNode(0, 1), newNode(1, 1)
	sender.Noted(at(0), owner.Self.ID)
	sender.admit(key(1))
	if sender.step(300) != nil || sender.step(2000) != nil {
		t.Error("a chunk is sent to an owner whose notes have stopped")
	}
	sender.Noted(at(2010), owner.Self.ID)
	sender.Acknowledged(owner.Self, sender.deliver(t, 2050, owner))
	sender.admit(key(1))
	sender.step(3000)
	sender.deliver(t, 8050, owner) // an owner that is still there after a failover's time may have nothing to say
	owner.wantCount(t, key(1), 2)
}

func TestNextProcessDeliversWhatIsLeftOnce(t *testing.T) {
	sender, owner := newNode(0, 1), newNode(1, 1)
	sender.admit(key(1))
	sender.deliver(t, 0, owner) // the answer is lost
	sender.admit(key(1))
	next := newNode(0, 1)
	next.Self.Boot++
	next.Inherit(sender.Bequeath(at(10), sender.Self), 0)
	next.admit(key(1))
	for ms := int64(1000); ms <= 3000; ms += 1000 {
		next.Acknowledged(owner.Self, next.deliver(t, ms, owner))
	}
	if owner.wantCount(t, key(1), 3); !next.Idle() {
		t.Error("hits are left")
	}
}

func TestHealWaitsForNoTable(t *testing.T) {
	sender, old, owner := newNode(0, 1), newNode(1, 2), newNode(2, 2)
	sender.admit(key(1))
	sender.Acknowledged(old.Self, sender.deliver(t, 0, old))
	sender.deliver(t, 500, owner)
	old.wantCount(t, key(1), 0)
	owner.wantCount(t, key(1), 1)
}

// After a cut the small side may wait seconds for raft. Its table names owners that are none any more.
func TestReplacedNodeAsksAnyMember(t *testing.T) {
	for old := range int16(2) { // the node itself, or one that it does not reach
		sender, owner := newNode(0, old), newNode(2, 2)
		sender.Leased, sender.Replaced, sender.Alive = false, true, processes[2:]
		sender.admit(key(1))
		sender.deliver(t, 0, owner)
		owner.wantCount(t, key(1), 1)
	}
}

func TestNewOwnerCountsItsOwnHitsAtOnce(t *testing.T) {
	n := newNode(0, 1)
	n.admit(key(0))
	n.step(0) // the chunk is lost
	for i := range uint64(3 * overlay.MaxTallies) {
		n.admit(key(i * ring.Partitions))
	}
	if n.Table = tableOf(0); n.step(1) != nil || n.Unsent() != 0 {
		t.Errorf("%d buckets are not counted", n.Unsent())
	}
	n.wantCount(t, key(0), 2)
}

func TestStepIsBounded(t *testing.T) {
	n := newNode(0, 0)
	for i := range uint64(20_000) {
		n.admit(key(i))
	}
	n.step(0)
	left := n.Unsent()
	if n.step(50); left == 0 || n.Unsent() != 0 {
		t.Errorf("%d buckets are left after one step and %d after two, want some and none", left, n.Unsent())
	}
}

func TestMalformedChunkIsNotAskedForAgain(t *testing.T) {
	owner := newNode(1, 1)
	answer := owner.Received(at(0), &owner.Situation, processes[0], &heal.Delivery{Chunks: []*bucket.Chunk{{Number: -1}}})
	if answer == nil || owner.Stats().Malformed != 1 || owner.store.Usage().Buckets != 0 {
		t.Errorf("answer %+v, %+v, %+v", answer, owner.Stats(), owner.store.Usage())
	}
}

func TestOwnerWithoutMemory(t *testing.T) {
	for _, tt := range []struct {
		memory int64
		want   heal.Stats
		unsent int
	}{
		{0, heal.Stats{NoRoom: 1}, 10},
		{600, heal.Stats{Dropped: 4}, 0}, // 8 slots: the sender, six keys and an empty one
	} {
		sender, owner := newNode(0, 1), newNode(1, 1)
		owner.Machine = heal.New(bucket.NewStore(bucket.Config{Memory: tt.memory}), owner.overlay)
		for i := range uint64(10) {
			sender.admit(key(i * ring.Partitions))
		}
		if answer := sender.deliver(t, 0, owner); answer != nil {
			sender.Acknowledged(owner.Self, answer)
		}
		if got := owner.Stats(); got != tt.want || sender.Unsent() != tt.unsent {
			t.Errorf("with %d bytes: %+v and %d unsent, want %+v and %d", tt.memory, got, sender.Unsent(), tt.want, tt.unsent)
		}
	}
}

// BenchmarkHeal delivers the hits of 10,000 keys to one owner. Steps are 50 ms apart in production.
func BenchmarkHeal(b *testing.B) {
	steps := int64(0)
	for b.Loop() {
		b.StopTimer()
		sender, owner := newNode(0, 1), newNode(1, 1)
		for i := range uint64(10_000) {
			sender.admit(key(i))
		}
		b.StartTimer()
		for steps = 0; sender.Unsent() > 0; steps++ {
			sender.Acknowledged(owner.Self, sender.deliver(b, 50*steps, owner))
		}
	}
	b.ReportMetric(float64(steps), "steps")
}

func TestHitsWaitForTheirCancel(t *testing.T) {
	for name, c := range map[string]struct{ last, due int64 }{"one hit": {0, 1500}, "a later one": {1000, 2500}, "a busy key": {2900, 3000}} {
		t.Run(name, func(t *testing.T) {
			owner, n, beside := newNode(0, 0), newNode(1, 0), key(1+ring.Partitions)
			n.admit(key(1))
			n.admit(beside)
			n.overlay.Hold(at(c.last).Now, key(1))
			n.Acknowledged(owner.Self, n.deliver(t, c.due-1, owner))
			owner.wantCount(t, key(1), 0)
			owner.wantCount(t, beside, 1)
			n.deliver(t, c.due, owner)
			owner.wantCount(t, key(1), 1)
		})
	}
	owner := newNode(0, 0)
	owner.admit(key(1))
	owner.overlay.Hold(at(0).Now, key(1))
	owner.step(0)
	owner.wantCount(t, key(1), 1)
}

func TestStoppingNodeWaitsForNoCancel(t *testing.T) {
	owner, n := newNode(0, 0), newNode(1, 0)
	n.admit(key(1))
	n.overlay.Hold(at(0).Now, key(1))
	n.Stop()
	n.deliver(t, 0, owner)
	owner.wantCount(t, key(1), 1)
}

func TestHitsAgeWhileTheirDeliveryIsHeldUp(t *testing.T) {
	for name, quick := range map[string]func(owner, n *node){
		"an earlier delivery": func(owner, n *node) {
			n.admit(key(1))
			n.Acknowledged(owner.Self, n.deliver(t, 0, owner))
		},
		"a ping that overtakes it": func(owner, n *node) { owner.Heard(at(650), n.Self, at(650).Now) },
	} {
		owner, n, c := newNode(0, 0), newNode(1, 0), key(2)
		c.Rule = &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.SlidingLog, Count: 100, Period: time.Second}, Version: 1}
		quick(owner, n)
		n.admit(c)
		owner.Received(at(700), &owner.Situation, n.Self, n.step(100)[0].Delivery)
		var status bucket.Status
		if owner.store.Base(&status, at(700).Now, c, 0); status.Reset != 300*time.Millisecond {
			t.Errorf("by %s, a hit of 700 ms ago leaves a log of 1 s in %v, want 300ms", name, status.Reset)
		}
	}
}

func TestClocksThatWereSetShowNoDelay(t *testing.T) {
	for name, c := range map[string]struct{ here, there int64 }{"both at half speed": {1000, 1000}, "a step forward here": {60_000, 2000}} {
		n := newNode(0, 0)
		n.Heard(at(0), processes[1], at(0).Now)
		if got := n.Heard(event.Time{Mono: at(2000).Mono, Now: at(c.here).Now}, processes[1], at(c.there).Now); got != 0 {
			t.Errorf("%s: a delay of %v, want none", name, got)
		}
	}
}
