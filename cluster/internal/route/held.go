package route

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/base/chargekind"
)

// needsReplica reports whether the answer to a charge waits until the replica has it: see docs/adr/0073.
func needsReplica(c *bucket.Charge) bool {
	if c.Extra == nil || c.Day == 0 {
		return false
	}
	kind := c.Kind()
	namesSuchACall := kind == chargekind.Names && c.Extra.Issued != 0
	return kind.ActsOnce() || kind == chargekind.Opens || namesSuchACall
}

// AppendAwaited appends the partitions of this node whose replicas must have some charges before those are answered.
func (v *View) AppendAwaited(partitions []int, charges []bucket.Charge) []int {
	if len(v.Table.Members) < 2 {
		return partitions
	}
	for i := range charges {
		if c := &charges[i]; needsReplica(c) && v.ownsPartition(c.Hash.Partition()) {
			partitions = append(partitions, c.Hash.Partition())
		}
	}
	return partitions
}

// A heldPart has the answers of a round that wait for replicas.
type heldPart struct {
	part       []byte
	partitions []int
	most       time.Duration
}

// Held returns a further part of the round that [Receiver.Confirm] has ended, or nil. The caller sends it when the replicas
// of the partitions have acknowledged their changes, or after most. There is one partition for each charge that waits.
func (r *Receiver) Held() (part []byte, partitions []int, most time.Duration) {
	return r.held.part, r.held.partitions, r.held.most
}

// answerOrHold adds a decision to the round's part, or to the held one.
func (r *Receiver) answerOrHold(m *Moment, place uint32, d *decision) {
	it, h := &r.frame.Items[place], &r.held
	before := len(h.partitions)
	applied := d.Outcome == wire.Decided && (it.Kind == wire.Refund || (it.Kind == wire.Take && d.Allowed))
	if r.cfg.HoldsAnswers && applied && int(place) < r.asked {
		h.partitions = m.View.AppendAwaited(h.partitions, r.frame.Charges[it.First:it.End])
	}
	if len(h.partitions) == before {
		r.answer(place, &d.Answer, d.basis)
		return
	}
	// The answer must arrive while its sender still waits, so the replica gets half of the time that is left.
	most := (it.Hop - r.age - (m.Since - r.came) - m.RoundTrip) / 2
	if h.part == nil {
		h.part, h.most = wire.AppendPart(nil, r.frame.Number, r.epoch), most
	}
	d.Place = place
	from := len(h.part)
	h.part, h.most = wire.AppendAnswer(h.part, &d.Answer), min(h.most, most)
	r.answered = append(r.answered, answered{place: place, basis: d.basis, held: true, from: from, to: len(h.part)})
}
