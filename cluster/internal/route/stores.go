package route

import (
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// Stores holds the buckets in which a node decides.
type Stores struct {
	Own     *bucket.Store    // buckets of the partitions that the node owns or replicates
	Overlay *overlay.Overlay // what it admits on rights
}

// TakeOwn decides the items of a batch of which this process owns every charge, without a [Batch],
// and appends the places of all others to rest. leased is read before now is. If it has decided an item,
// the caller calls [ConfirmOwn].
func (s *Stores) TakeOwn(v *View, leased bool, now int64, b *charge.Batch, rest []int32) []int32 {
	var ahead bucket.Lookahead
	for i := range b.Items {
		it := &b.Items[i]
		ahead.Before(s.Own, b.Charges, int(it.End))
		charges, statuses := b.Charges[it.First:it.End], b.Statuses[it.First:it.End]
		it.Err, it.Allowed, it.Forwarded = nil, false, !v.Owns(charges)
		at := bucket.Frozen
		switch {
		case it.Forwarded || !leased:
		case it.Peek:
			it.Allowed, at = s.Own.Peek(now, charges, statuses)
		default:
			it.Allowed, at = s.Own.Take(now, charges, statuses)
		}
		if at != bucket.Serving {
			rest = append(rest, int32(i))
		}
	}
	return rest
}

// ConfirmOwn returns the places of the items that are left to decide after [Stores.TakeOwn]. before and after are
// the tenures of the lease around that call, 0 for none. If they differ, another node may own the partitions, and
// all items are left. The hits that were taken stay taken: unsure is the number of those items.
func ConfirmOwn(before, after lease.Tenure, b *charge.Batch, rest []int32) (left []int32, unsure int) {
	if before == after {
		return rest, 0
	}
	rest = rest[:0]
	for i := range b.Items {
		if it := &b.Items[i]; it.Allowed && !it.Peek {
			unsure++
		}
		rest = append(rest, int32(i))
	}
	return rest, unsure
}

// A request is an item, or a portion of one, that this node is to decide.
type request struct {
	kind     wire.Kind
	via      wire.Via
	failing  bool // no other node decided it: the fail modes apply
	remote   bool // another node asked, and may cancel it
	charges  []bucket.Charge
	receipts []bucket.Receipt
	statuses []bucket.Status
}

// A decision is what became of a request.
type decision struct {
	wire.Answer
	basis basis
	// wait says that the request is to be tried again after a hand-over or with a lease. Receipts that
	// were used are 0, and the outcome is Silent if there are such.
	wait bool
	// refunded is how many leading charges of a refund need no further attempt.
	refunded int32
}

// A basis is what a take or a peek was decided on. The zero basis always holds.
type basis struct {
	lease      bool
	failing    bool         // with rights: the fail modes applied
	tookRights bool         // with rights: hits were taken, and the request has their receipts
	tenure     lease.Tenure // of that lease
	rights     int64        // summed over the charges
	denials    uint64       // with rights: a bit for each of the first 64 charges whose denial was booked
}

// holds reports whether this process still has what it decided charges on.
func (b basis) holds(m *Moment, charges []bucket.Charge) bool {
	for i := 0; i < len(charges) && b.rights > 0; i++ {
		if c := &charges[i]; usesRight(c, b.failing) {
			b.rights -= m.right(c)
		}
	}
	return b.rights <= 0 && (m.Leased && m.Tenure == b.tenure || !b.lease)
}

// decide answers a request according to this node's role for its partitions. The outcome is
// NotOwner unless the node owns them or is asked to decide on rights.
func (s *Stores) decide(m *Moment, r request) (d decision) {
	owns, checks := m.View.Owns(r.charges), r.kind == wire.Take || r.kind == wire.Peek
	if r.kind == wire.Release {
		for i := range r.charges {
			d.Released += uint64(s.Overlay.Release(m.Now, &r.charges[i], r.receipts[i]))
		}
	}
	switch {
	case d.Released > 0:
		d.Outcome = wire.Decided
	case r.kind == wire.Withdraw && (owns || r.via != wire.PassOn):
		d.Outcome, d.Statuses = wire.Decided, r.statuses
		if back := s.withdrawAll(m, &r); !back {
			d.Answer = wire.Answer{Outcome: wire.Silent}
		}
	case owns && m.Leased:
		if d = s.asOwner(m, &r); d.wait && r.failing && checks {
			return s.onRights(m, &r) // it has waited for the hand-over long enough
		}
	case owns && m.Alone && !r.failing:
		d.wait = true // it was paused, and has a lease again at once
	case !owns && r.via != wire.OnRights:
		d.Outcome = wire.NotOwner
	case checks && (r.via == wire.OnRights || !m.replaced()):
		return s.onRights(m, &r)
	default:
		d.Outcome = wire.NoRight
		for i := 0; i < len(r.charges) && r.kind == wire.Release; i++ { // the asked node repeats it for the owner
			s.Own.ReleaseInCopy(m.Now, &r.charges[i], r.receipts[i])
		}
	}
	return d
}

// asOwner does what a request asks in the buckets of this node's partitions.
func (s *Stores) asOwner(m *Moment, r *request) (d decision) {
	d.Outcome = wire.Decided
	now, at := m.Now, bucket.Serving
	switch r.kind {
	case wire.Take:
		d.Allowed, at = s.Own.Take(now, r.charges, r.statuses)
		d.Statuses, d.basis = r.statuses, basis{lease: true, tenure: m.Tenure}
	case wire.Peek:
		d.Allowed, at = s.Own.Peek(now, r.charges, r.statuses)
		d.Statuses, d.basis = r.statuses, basis{lease: true, tenure: m.Tenure}
	case wire.Refund:
		for i := 0; i < len(r.charges) && at == bucket.Serving; i++ {
			if r.receipts[i] == 0 && r.charges[i].Extra == nil {
				continue
			}
			if _, at = s.Own.Refund(now, &r.charges[i], r.receipts[i]); at == bucket.Serving {
				r.receipts[i], d.Outcome, d.refunded = 0, wire.Silent, int32(i+1)
			}
		}
		if at != bucket.Serving {
			break
		}
		if _, at = s.Own.Peek(now, r.charges, r.statuses); at == bucket.Serving {
			d.Outcome, d.Statuses = wire.Decided, r.statuses
		}
	case wire.Reset:
		for i := 0; i < len(r.charges) && at == bucket.Serving; i++ {
			at = s.Own.Reset(now, &r.charges[i])
		}
	case wire.Release:
		for i := 0; i < len(r.charges) && at == bucket.Serving; i++ {
			var n int64
			n, at = s.Own.Release(now, &r.charges[i], r.receipts[i])
			d.Released += uint64(n)
		}
	}
	d.wait = at != bucket.Serving
	return d
}
