package sim

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// A point is a rare situation that some runs must reach. Otherwise the rules for it are not tested.
type point string

// The points.
const (
	itemParked         point = "a check waited for a hand-over, and was then redirected"
	cutTakenBack       point = "a hand-over was taken back"
	rowSentAnew        point = "a partition was sent anew to its replica"
	takenWarm          point = "a replica took a dead owner's partition over, with its counts"
	takenCold          point = "a partition was taken over without its counts"
	leaseBroke         point = "a lease ended between decision and answer"
	nodeBehind         point = "a node applied a table late, after its rows could have moved"
	changeRefused      point = "a change came late and was refused, because its row had changed"
	leaderResigned     point = "a leader resigned"
	lateLeader         point = "a leader that stood still went on after another one was elected"
	wallClockBack      point = "a wall clock was moved back"
	itemRedirected     point = "a check was redirected"
	receiverBehind     point = "a receiver's table did not catch up in time"
	answeredFromMemory point = "a frame that was sent again was answered from memory"
	cancelLost         point = "a cancel was lost"
	cancelBeforeTake   point = "a cancel came before its take was decided"
	loanRefused        point = "a right was not lent, because another process held it"
	borrowerSilent     point = "a borrower fell silent while its loan ran"
	actedWithoutQuorum point = "an owner or a replica admitted on rights without a leader"
	passedOn           point = "a member passed a check on to an owner"
	chunkResent        point = "a chunk was sent again"
	healedBothSides    point = "a chunk was added to a key that its owner had counted too"
	partitionCold      point = "a partition started cold"
	countsCameBack     point = "a cold partition got its counts back"
	overlayFull        point = "an overlay was full"
	ownerFull          point = "a new key found no room in a store"
	replicaFull        point = "a replica had no room for a bucket"
	rowTimeBehind      point = "a partition kept a time behind the clock of its new owner"
	askedTwice         point = "an owner asked for the same hand-over again"
	fillTakenBack      point = "a target lost its place before it was filled"
	takenOutOfSync     point = "a replica that was out of sync took a partition over"
	flushPaced         point = "a flush cost so much that the next one came later"
	leaseCameBack      point = "a lease ended and another began between decision and answer"
	stoppedInHandOver  point = "a process began to stop while a partition was handed over to it"
	peekDenied         point = "a peek found a key used up"
	shadowOverLimit    point = "a check was allowed although its shadow had no room"
)

// points lists every point.
var points = []point{
	itemParked, cutTakenBack, rowSentAnew, takenWarm, takenCold, leaseBroke, nodeBehind, changeRefused, leaderResigned, lateLeader, wallClockBack,
	itemRedirected, receiverBehind, answeredFromMemory, cancelLost, cancelBeforeTake, loanRefused, borrowerSilent, actedWithoutQuorum,
	passedOn, chunkResent, healedBothSides, overlayFull, rowTimeBehind, askedTwice, fillTakenBack, takenOutOfSync, flushPaced,
	ownerFull, replicaFull, leaseCameBack, stoppedInHandOver, peekDenied, shadowOverLimit, partitionCold, countsCameBack,
}

func (w *world) reach(p point) { w.reached[p]++ }

// watch notes the points that a message of the node shows.
func (n *node) watch(m core.Message) {
	switch m := m.(type) {
	case *core.Moves:
		if move := m.Moves[0]; move.Owner != n.self {
			if move == n.asked {
				n.w.reach(askedTwice)
			}
			n.asked = move
		}
	}
}

// watchPass notes a pass over a partition's changes that begins ticks later than Flush asks for. A pass
// that waits for an acknowledgement does not count: it begins with that, and not with a tick.
func (n *node) watchPass(previous int64) {
	if n.ticking && previous > n.woke && time.Duration(n.w.now-previous) > n.w.cfg.Timings.Flush+2*tickEvery {
		n.w.reach(flushPaced)
	}
}

// stoppedItems returns the places of a frame's items whose partition is stopped for a hand-over.
func (n *node) stoppedItems(f *wire.Frame) (places []uint32) {
	for i := range f.Items {
		if it := &f.Items[i]; it.First < it.End && n.store.State(f.Charges[it.First].Hash.Partition()) == bucket.Cut {
			places = append(places, uint32(i))
		}
	}
	return places
}

// watchParked notes the redirects in a part for items that an earlier round has parked.
func (w *world) watchParked(b []byte, parked []uint32) {
	part, err := wire.ReadPart(b)
	for more := len(parked) > 0; more && err == nil; { // the sender reports errors
		var a wire.Answer
		if more, err = part.Next(&a); a.Outcome == wire.NotOwner && slices.Contains(parked, a.Place) {
			w.reach(itemParked)
		}
	}
}

// compare notes the points that a table shows which the node has just applied.
func (n *node) compare(before *ring.Table) {
	was, is := int16(before.Find(n.self.ID)), int16(n.table.Find(n.self.ID))
	for p := 0; p < ring.Partitions && was != ring.None; p++ {
		switch old, row := &before.Rows[p], &n.table.Rows[p]; {
		case old.Target == was && row.Target != is && row.Replica != is && row.Owner != is:
			n.w.reach(fillTakenBack)
		case old.Replica == was && row.Owner == is:
			if h := n.store.Header(n.clock().Now, p); h.ColdSince == h.Time {
				n.w.reach(takenOutOfSync)
			} else if n.w.diedOwning(before.Owner(p), p) {
				n.w.reach(takenWarm)
			}
		}
	}
}

// diedOwning reports whether the process of a member has died without having stopped a partition for
// a hand-over.
func (w *world) diedOwning(m *ring.Member, partition int) bool {
	o := w.find(m.ID)
	return o.dead && o.self.Is(m) && o.store.serving.Has(partition)
}

// count adds what the node's machines have counted.
func (n *node) count() {
	s, reached := n.core.Rows().Stats(), n.w.reached
	reached[cutTakenBack] += int(s.CutsTakenBack)
	reached[rowSentAnew] += int(s.FillsRefused)
	reached[takenCold] += int(s.Cold)
	reached[loanRefused] += int(n.core.Rights().Stats().Refused)
	reached[borrowerSilent] += int(n.core.Rights().Stats().Silent)
	reached[chunkResent] += int(n.core.Heal().Stats().Resent)
}

// Reached returns how often a run came to each point.
func (w *world) Reached() map[point]int {
	for _, n := range w.nodes {
		n.count()
	}
	return w.reached
}
