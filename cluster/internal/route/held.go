package route

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/base/chargekind"
	"github.com/weir-io/weir/internal/limiter/charge"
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
	return v.appendOwn(partitions, charges, func(i int) bool { return needsReplica(&charges[i]) })
}

// AppendReleased is AppendAwaited for releases, and is called after them. A replica that has a permit, and lacks its release,
// would hold it after a failover. So a release waits unless the store knows that its permit has never been copied.
func (v *View) AppendReleased(partitions []int, own *bucket.Store, charges []bucket.Charge, receipts []bucket.Receipt) []int {
	return v.appendOwn(partitions, charges, func(i int) bool {
		return charges[i].Intent != bucket.Renew && !own.ReleasedUncopied(&charges[i], receipts[i])
	})
}

func (v *View) appendOwn(partitions []int, charges []bucket.Charge, waits func(i int) bool) []int {
	if len(v.Table.Members) < 2 {
		return partitions
	}
	for i := range charges {
		if c := &charges[i]; v.ownsPartition(c.Hash.Partition()) && waits(i) {
			partitions = append(partitions, c.Hash.Partition())
		}
	}
	return partitions
}

// A heldPart has the answers of a round that wait for replicas.
type heldPart struct {
	part       []byte
	partitions []int
	released   []charge.Permit
	most       time.Duration
}

// Held returns a further part of the round that [Receiver.Confirm] has ended, or nil. The caller sends it when the replicas
// of the partitions have acknowledged their changes, or after most. There is one partition for each charge that waits.
func (r *Receiver) Held() (part []byte, partitions []int, most time.Duration) {
	return r.held.part, r.held.partitions, r.held.most
}

// HeldReleases returns the permits whose releases [Receiver.Held] confirms.
func (r *Receiver) HeldReleases() []charge.Permit { return r.held.released }

// PermitOf returns the permit that the charge of a release and its receipt name.
func PermitOf(c *bucket.Charge, receipt bucket.Receipt) charge.Permit {
	return charge.Permit{Hash: c.Hash, Limit: c.Rule.Hash, Receipt: receipt}
}

// answerOrHold adds a decision to the round's part, or to the held one.
func (r *Receiver) answerOrHold(m *Moment, place uint32, d *decision) {
	it, h := &r.frame.Items[place], &r.held
	before := len(h.partitions)
	switch charges := r.frame.Charges[it.First:it.End]; {
	case !r.cfg.HoldsAnswers || d.Outcome != wire.Decided || int(place) >= r.asked:
	case it.Kind == wire.Refund || (it.Kind == wire.Take && d.Allowed):
		h.partitions = m.View.AppendAwaited(h.partitions, charges)
	case it.Kind == wire.Release && d.Released > 0:
		h.partitions = m.View.AppendReleased(h.partitions, r.cfg.Own, charges, r.frame.Receipts[it.First:it.End])
	}
	if len(h.partitions) == before {
		r.answer(place, &d.Answer, d.basis)
		return
	}
	for i := it.First; i < it.End && it.Kind == wire.Release; i++ {
		h.released = append(h.released, PermitOf(&r.frame.Charges[i], r.frame.Receipts[i]))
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
