package limit

import (
	"math/bits"
	"time"
)

// NoRightRetry is the RetryAfter of hits that the limit has room for and the decider may not
// admit. A missing owner is replaced within seconds.
const NoRightRetry = time.Second

// A Share is what one node has admitted of one key on rights, while no owner decided for the key.
// The zero Share has admitted nothing.
//
// A Share counts every hit twice. One count is held against the rights, until the algorithm
// forgets the hit. The other is for the owner, and [Limit.Close] empties it. With a single count,
// each delivery to the owner would give the node its rights again.
type Share struct {
	spent  State // of a token or leaky bucket: a state of Part(burst)
	unsent State // of a token or leaky bucket: Unsent is the hits since spent was last empty
	burst  int64 // of a token or leaky bucket: that of the part by which spent counts
	last   int64 // time of the latest hit
	right  int64 // on which that hit was taken, of the limit as written
}

// fraction returns right/l.Most() of n, rounded down, and at most n.
func (l *Limit) fraction(right, n int64) int64 {
	part, _ := mul(uint64(right), uint64(n)).div(uint64(l.Most()))
	return int64(min(part, uint64(n)))
}

// allowance returns the limit and the state by which rights decide. base is the status of the
// owner's bucket, as far as this node knows it. Windows, logs and permits get their fraction of
// what base has left. A token or leaky bucket is at least as empty as base, and refills at its
// fraction of the rate.
func (l *Limit) allowance(sh *Share, now, right int64, base *Status) (Limit, State) {
	if !l.drains() {
		return l.Part(l.fraction(right, base.Remaining)), sh.spent
	}
	part, spent := l.Part(l.fraction(right, base.Limit)), sh.spent
	if part.Burst != sh.burst { // ticks have another length now
		spent = DrainedAt(l.arrival(&spent))
	}
	if full := now + int64(base.Reset); full > spent.Queue().Arrival {
		spent = DrainedAt(full)
	}
	return part, spent
}

// Delivered returns how many hits of a window, a log or permits a share still counts although the owner was told of them.
func (l *Limit) Delivered(sh *Share, a *Arena, now int64) int64 {
	if l.drains() {
		return 0
	}
	now = max(now, sh.last)
	return max(l.Used(&sh.spent, a, now)-l.Used(&sh.unsent, a, now), 0)
}

// StepShare is [Limit.Step] on rights: right is how much of l.Most() the decider holds, and base is
// what its copy of the owner's bucket says to the same hits. Hits that base refuses are refused.
// Remaining is what this decider would still admit.
func (l *Limit) StepShare(s *Status, sh *Share, m *Place, now, n, right int64, base *Status, take bool) (ok bool) {
	if l.Count == 0 {
		*s = Status{RetryAfter: Never}
		return true
	}
	now, take = max(now, sh.last), take && base.Allowed && n > 0
	part, spent := l.allowance(sh, now, right, base)
	switch {
	case part.Count == 0:
		*s = Status{Allowed: n == 0, RetryAfter: Never}
	case l.drains():
		part.stepGCRA(s, &spent, now, n, take)
	case l.Algorithm == FixedWindow:
		part.stepFixed(s, &spent, now, n, take)
	case !part.stepHeld(s, &spent, m, now, n, take):
		return false
	}
	s.Limit, s.Reset = base.Limit, max(s.Reset, base.Reset)
	switch {
	case !base.Allowed:
		s.Allowed, s.Wait, s.Remaining, s.RetryAfter = false, 0, min(s.Remaining, base.Remaining), base.RetryAfter
	case s.Allowed:
		s.RetryAfter = 0
	case s.RetryAfter == Never:
		s.RetryAfter = NoRightRetry
	}
	return !take || !s.Allowed || l.spend(sh, m, now, n, right, base, spent)
}

// ReportShare is [Limit.Report] on rights.
func (l *Limit) ReportShare(sh *Share, m *Place, now, n, right int64, base *Status) (ok bool) {
	if l.Count == 0 || n == 0 || l.Algorithm == Concurrency {
		return true
	}
	now = max(now, sh.last)
	part, spent := l.allowance(sh, now, right, base)
	if !l.drains() || part.Count == 0 {
		part = *l
	}
	ok = part.Report(&spent, m, now, n)
	if l.drains() {
		spent = DrainedAt(l.arrival(&spent))
	}
	return ok && l.spend(sh, m, now, n, right, base, spent)
}

// spend stores the state that counts n more hits, and notes the hits for the owner.
func (l *Limit) spend(sh *Share, m *Place, now, n, right int64, base *Status, spent State) (ok bool) {
	owner := *l
	if l.drains() {
		if l.NeutralShare(sh, nil, now) {
			sh.unsent.Queue().Unsent = 0
		}
		sh.unsent.Queue().Unsent = min(sh.unsent.Queue().Unsent+n, maxDebt)
		if base.Limit > l.Burst { // the limit is scaled up: what it admits is no debt
			period, _ := l.tolerance().div(uint64(base.Limit))
			owner.Period = time.Duration(period)
		}
	}
	l.align(&spent, now, base.Reset)
	sh.spent, sh.last, sh.right, sh.burst = spent, now, right, l.fraction(right, base.Limit)
	if l.FirstHit {
		l.join(&sh.unsent, now, spent.Window().Start, n)
		return true
	}
	if l.Algorithm != Concurrency {
		return owner.Report(&sh.unsent, m, now, n)
	}
	h := readHeld(&sh.unsent)
	l.expire(&h, &m.Arena, now)
	_, ok = l.hold(&h, m, now, n)
	h.write(&sh.unsent)
	return ok
}

// GiveBackShare is [Limit.GiveBack] on rights. It gives back no more than the share counts.
func (l *Limit) GiveBackShare(sh *Share, m *Place, now, n int64) {
	now = max(now, sh.last)
	part := *l
	if l.drains() {
		part, sh.unsent.Queue().Unsent = l.Part(sh.burst), max(sh.unsent.Queue().Unsent-n, 0)
	}
	part.GiveBack(&sh.spent, m, now, n)
	l.GiveBack(&sh.unsent, m, now, n)
}

// RefundShare is [Limit.Refund] on rights. It reports false, and changes nothing, if the hits were closed
// already: the owner counts them then.
func (l *Limit) RefundShare(sh *Share, m *Place, now, n int64, receipt Receipt) bool {
	now = max(now, sh.last)
	part := *l
	if l.drains() {
		if sh.unsent.Queue().Unsent < n {
			return false
		}
		l.GiveBack(&sh.unsent, m, now, n)
		part, sh.unsent.Queue().Unsent = l.Part(sh.burst), sh.unsent.Queue().Unsent-n
	} else if !l.Refund(nil, &sh.unsent, &m.Arena, now, sh.last, n, receipt) {
		return false
	}
	part.Refund(nil, &sh.spent, &m.Arena, now, sh.last, n, receipt)
	return true
}

// CountedReceipt returns the receipt that n hits of a share have at the owner that has added them. In a token or
// leaky bucket they drain at the full rate there, and not at that of the right.
func (l *Limit) CountedReceipt(sh *Share, n int64, receipt Receipt) Receipt {
	if !l.drains() || l.Count == 0 {
		return receipt
	}
	var st State
	return Receipt(sh.last + l.setBacklog(&st, sh.last, mul(uint64(min(n, l.Burst)), uint64(l.Period))))
}

// ReleaseShare frees the permits of a receipt, and returns how many of them were not closed yet.
func (l *Limit) ReleaseShare(sh *Share, a *Arena, now int64, receipt Receipt) int64 {
	if l.Algorithm != Concurrency {
		return 0
	}
	ReleasePermits(&sh.spent, a, now, receipt)
	return ReleasePermits(&sh.unsent, a, now, receipt)
}

// Close returns the hits of a share that the owner has not been told of, and notes that it will be.
func (l *Limit) Close(sh *Share, a *Arena, now int64) (t Tally) {
	now = max(now, sh.last)
	add := func(at, n int64) {
		if n > 0 {
			t.Cells = append(t.Cells, Cell{At: at, Val: uint64(n)})
		}
	}
	switch st := &sh.unsent; {
	case l.shut():
	case l.Holds():
		t.Cells = l.AppendCells(nil, st, a, now)
	case l.drains():
		if !l.NeutralShare(sh, a, now) { // a refund on a smaller right may have emptied spent alone
			add(sh.last, l.unsentHits(sh))
		}
		v, _ := l.backlog(st, now)
		t.Debt = max(int64(min(v.divUp(uint64(l.Period)), maxDebt))-l.Burst, 0)
	case l.Neutral(st, a, now):
	case l.FirstHit:
		add(st.Window().Start, st.Window().Hits)
	default:
		add(sh.last, st.Window().Hits)
	}
	l.Clear(&sh.unsent, a)
	return t
}

// unsentHits returns the hits of a token or leaky bucket's share that the owner counts as if they came with the last one.
// On the whole right, they have drained at the full rate, so only their backlog is left.
func (l *Limit) unsentHits(sh *Share) int64 {
	hits := sh.unsent.Queue().Unsent
	if sh.right < l.Most() {
		return hits
	}
	v, _ := l.backlog(&sh.unsent, sh.last)
	return min(hits, int64(min(v.divUp(uint64(l.Period)), maxDebt)))
}

// ConvertShare is [Limit.Convert] for a share of old. Neither limit has a Count of 0. Hits are forgotten
// if there is no memory for them.
func (l *Limit) ConvertShare(old *Limit, how Carry, sh *Share, m *Place, now int64, permit func(n int64) Receipt) {
	now = max(now, sh.last)
	t, right := old.Close(sh, &m.Arena, now), max(sh.right, 1)
	// A token or leaky bucket counts in fractions of the right, and Convert in those of the limit.
	if old.drains() {
		sh.spent = DrainedAt(now + old.fraction(right, max(old.arrival(&sh.spent)-now, 0)))
	}
	if !l.Convert(old, how, &sh.spent, m, now, permit) {
		old.Clear(&sh.spent, &m.Arena)
	}
	if how != Afresh || l.Algorithm == Concurrency {
		l.Add(old, &sh.unsent, m, now, 0, t)
	}
	sh.right = old.fraction(right, l.Most())
	if l.drains() {
		backlog, _ := mul(uint64(max(l.arrival(&sh.spent)-now, 0)), uint64(old.Most())).div(uint64(right))
		sh.spent, sh.burst = DrainedAt(now+int64(min(backlog, uint64(l.Window(now))))), sh.right
		sh.unsent.Queue().Unsent, sh.last = l.Used(&sh.unsent, &m.Arena, now), now // they have drained until now
	}
}

// NeutralShare reports whether a share counts nothing at now.
func (l *Limit) NeutralShare(sh *Share, a *Arena, now int64) bool {
	return l.Neutral(&sh.spent, a, now) && l.Neutral(&sh.unsent, a, now)
}

// ClearShare frees what a share holds in the arena and makes it the zero Share.
func (l *Limit) ClearShare(sh *Share, a *Arena) {
	l.Clear(&sh.spent, a)
	l.Clear(&sh.unsent, a)
	*sh = Share{}
}

// RehomeShare is [Limit.Rehome] for a plain copy of a share.
func (l *Limit) RehomeShare(sh *Share, from *Arena, to *Heap) {
	l.Rehome(&sh.spent, from, to)
	l.Rehome(&sh.unsent, from, to)
}

// partBits bounds count and period of a part: their product with what they meet fits 128
// bits.
const partBits = 62

// Part returns a limit that admits right of what l admits: windows, logs and permits count to
// right, a token or leaky bucket has burst right and fills up in the time that l's takes.
// The result is not cached: it costs two divisions, allocates nothing and needs no lock.
func (l *Limit) Part(right int64) Limit {
	part := *l
	if !l.drains() {
		part.Count = right
		return part
	}
	if right == 0 || l.Count == 0 || l.Burst <= 0 {
		part.Count, part.Burst = 0, 0
		return part
	}
	// right hits fill up in τ = Burst × Period ÷ Count nanoseconds. Both are shifted left
	// as far as they can be, so that rounding τ up costs next to nothing.
	full := l.tolerance()
	shift := partBits - max(bits.Len64(uint64(right)), bits.Len64(full.divUp(uint64(l.Count))))
	part.Count, part.Burst = right<<shift, right
	part.Period = time.Duration(full.shl(shift).divUp(uint64(l.Count)))
	return part
}
