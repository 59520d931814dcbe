package sim

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/wire"
)

// maxStall is how much later than the rest of its process a paused decision may go on: long enough for a new lease.
const maxStall = 3 * time.Second

// interrupt decides, and then confirms the decision. A process that is to be paused stops before either of them.
// As a goroutine may, the decision sometimes goes on only well after the control plane has.
func (n *node) interrupt(decide, confirm func()) {
	rest := func() { decide(); confirm() }
	if !n.stopping {
		n.run(rest)
		return
	}
	if n.w.rand.IntN(2) == 0 {
		decide()
		rest = confirm
	}
	stall := time.Duration(n.w.rand.IntN(2)) * n.w.between(0, maxStall)
	n.preempt(func() {
		if stall == 0 {
			rest()
			return
		}
		n.after(stall, rest)
	})
}

// tenure returns the tenure of a moment's lease, 0 if it has none.
func tenure(m *route.Moment) lease.Tenure {
	if !m.Leased {
		return 0
	}
	return m.Tenure
}

// momentAfter returns the moment that confirms what the node decided at an earlier one.
func (n *node) momentAfter(before *route.Moment) route.Moment {
	m := n.moment()
	if !before.Leased || tenure(&m) == before.Tenure {
		return m
	}
	if n.w.reach(leaseBroke); m.Leased {
		n.w.reach(leaseCameBack)
	}
	if n.w.cfg.Broken == leaseReadOnce || n.w.cfg.Broken == tenureNotCompared && m.Leased {
		m.Leased, m.Tenure = true, before.Tenure
	}
	return m
}

// judgeOwner is called when the node answers as the owner of some charges, by a decision that began at a moment.
// It fails the run if the lease has had a break since, or if another node decides for one of the partitions.
func (n *node) judgeOwner(before *route.Moment, charges []bucket.Charge) {
	w := n.w
	if now := n.moment(); tenure(&now) != before.Tenure {
		w.fail("%v answered as an owner after a break of its lease", n.self)
	}
	for i := range charges {
		p := charges[i].Hash.Partition()
		for _, o := range w.nodes {
			if o != n && n.store.serving.Has(p) && o.store.serving.Has(p) && o.decides() {
				w.fail("%v answered for partition %d, which %v owns", n.self, p, o.self)
			}
		}
	}
}

// judgePart calls judgeOwner for the takes and peeks of a part that the node decided as their owner.
func (n *node) judgePart(before *route.Moment, f *wire.Frame, b []byte) {
	part, err := wire.ReadPart(b)
	for more := before.Leased; more && err == nil; { // the sender reports errors
		var a wire.Answer
		if more, err = part.Next(&a); !more || a.Outcome != wire.Decided {
			continue
		}
		it := &f.Items[a.Place]
		charges := f.Charges[it.First:it.End]
		if (it.Kind == wire.Take || it.Kind == wire.Peek) && it.Via != wire.PassOn && before.View.Owns(charges) {
			n.judgeOwner(before, charges)
		}
	}
}
