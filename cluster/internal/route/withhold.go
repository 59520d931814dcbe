package route

// This file has what happens to a decision whose lease or loan has ended before its answer could leave.

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
)

// undoWithheld gives back the hits or the denials of a take whose answer is withheld, because the next decision counts them again.
// If they were sent to an owner already, only their booking is undone.
//
// Hits that were taken on a lease stay taken: without that lease, the node must not change its buckets.
func (s *Stores) undoWithheld(m *Moment, on basis, charges []bucket.Charge, receipts []bucket.Receipt) {
	if on.tookRights {
		s.withdrawAll(m, &request{charges: charges, receipts: receipts, statuses: make([]bucket.Status, len(charges))})
		clear(receipts)
	}
	for i := range charges {
		if on.denials>>i&1 != 0 {
			s.Overlay.Defer(m.Now, &charges[i], 0, -1)
		}
	}
}

// withholdEnded replaces the answers of a round whose basis has ended by Silent. The other answers stand.
func (r *Receiver) withholdEnded(m *Moment) {
	f := r.frame
	ended := func(a answered) bool {
		it := &f.Items[a.place]
		return !a.basis.holds(m, f.Charges[it.First:it.End])
	}
	if !slices.ContainsFunc(r.answered, ended) {
		return
	}
	part, held := wire.AppendPart(nil, f.Number, r.epoch), heldPart{most: r.held.most}
	for _, a := range r.answered {
		switch it := &f.Items[a.place]; {
		case ended(a):
			r.cfg.undoWithheld(m, a.basis, f.Charges[it.First:it.End], f.Receipts[it.First:it.End])
			part = wire.AppendAnswer(part, &wire.Answer{Place: a.place, Outcome: wire.Silent})
		case a.held:
			if held.part == nil {
				held.part, held.partitions = wire.AppendPart(nil, f.Number, r.epoch), r.held.partitions
			}
			held.part = append(held.part, r.held.part[a.from:a.to]...)
		default:
			part = append(part, r.part[a.from:a.to]...)
		}
	}
	r.part, r.held = part, held
}
