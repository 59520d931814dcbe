package limit

import "math/big"

// A usage is what a state counts, in terms that other limits understand.
type usage struct {
	hits  *big.Rat // a bucket's may be broken
	most  int64    // of how many
	until int64    // when none of them counts any more
}

// Convert makes st, kept by old, a state of l. An edit of a limit keeps what was consumed, as
// how says; permits stay held. If memory has no room for the new state it reports false and
// st stays old's. permit names permits.
func (l *Limit) Convert(old *Limit, how Carry, st *State, m *Place, now int64, permit func(n int64) Receipt) bool {
	if l.prolongs(old, st, now) { // the key has been idle since the edit, so its hits are those of the window's last moment
		now = st.Window().End - 1
	}
	old.Settle(st, &m.Arena, now) // a longer period must not count what was over
	same := old.Algorithm == l.Algorithm
	if same && l.Algorithm == Concurrency {
		how = Additive
	}
	switch {
	case l.IsBalance() && !old.IsBalance(): // the hits of a period were not paid from the balance
		old.Clear(st, &m.Arena)
		return true
	case l.IsBalance() && how != Afresh: // a share of the grants has no meaning
		how = Additive
	}
	shaped := sameShape(old, l)
	if shaped && how == Additive {
		return true
	}
	if how == Afresh || old.Neutral(st, &m.Arena, now) {
		old.Clear(st, &m.Arena)
		return true
	}
	start, spans := l.startAcross(old, st, now)
	if spans && start < 0 {
		old.Clear(st, &m.Arena)
		return true
	}
	u := old.used(st, &m.Arena, now)
	hits := how.keep(u, l.Most())
	switch {
	case hits.Sign() == 0:
		old.Clear(st, &m.Arena)
		return true
	case shaped && !l.shut() && !l.drains():
		l.scale(st, m, u.hits, hits)
		return true
	case !same && how != Additive && l.Most() > 0 && u.most > 0:
		hits = least(hits, l.Most())
	}
	u.hits = hits
	var fresh State
	if !l.adopt(old, &fresh, m, now, u, permit) {
		return false
	}
	if spans && !l.shut() {
		fresh.Window().Start = min(start, fresh.Window().End)
	}
	old.Clear(st, &m.Arena)
	*st = fresh
	return true
}

// RefillsSooner reports whether hits come back sooner under l than under old. It is false for months, years, balances and
// permits, whose hits do not come back because time has passed since a charge.
func (l *Limit) RefillsSooner(old *Limit, now int64) bool {
	switch {
	case l.Calendar >= Month || old.Calendar >= Month || l.Window(now) == 0:
		return false
	case l.drains() && old.drains():
		return old.Count > 0 && mul(uint64(l.Count), uint64(old.Period)).cmp(mul(uint64(old.Count), uint64(l.Period))) > 0
	}
	return l.Window(now) < old.Window(now)
}

// sameShape reports whether a state of a is one of b as it stands.
func sameShape(a, b *Limit) bool {
	if a.shut() || b.shut() {
		return a.shut() && b.shut()
	}
	if a.Algorithm != b.Algorithm || a.counter() != b.counter() {
		return false
	}
	switch a.counter() {
	case FixedWindow:
		return a.Period == b.Period && a.Calendar == b.Calendar && a.Anchor == b.Anchor && a.ZoneName() == b.ZoneName() &&
			a.FirstHit == b.FirstHit && a.Span == b.Span
	case TokenBucket, LeakyBucket:
		return a.Period == b.Period && a.Count == b.Count
	default:
		return true // cells carry their own times
	}
}

// used returns what a state that is not neutral counts at now. More than there is now
// may be used, of a limit that was lowered.
func (l *Limit) used(st *State, a *Arena, now int64) usage {
	u := usage{most: l.Most()}
	var n int64
	switch {
	case l.shut():
		u.until, n, u.most = st.kept().until, st.kept().hits, st.kept().of
	case l.drains():
		v, ns := l.backlog(st, now)
		u.until = now + ns
		u.hits = new(big.Rat).SetFrac(v.big(), big.NewInt(int64(l.Period)))
		return u
	case l.Algorithm == FixedWindow:
		u.until, n = st.Window().End, st.Window().Hits
	default:
		h := readHeld(st)
		u.until, n = l.ends(h.at(a, h.size-1)), h.sum
	}
	u.hits = new(big.Rat).SetInt64(n)
	return u
}

// adopt makes a fresh state of l one that counts u of old, rounded up. A bucket takes over no
// more than all it has: at a slower rate more would be a debt without end.
func (l *Limit) adopt(old *Limit, st *State, m *Place, now int64, u usage, permit func(n int64) Receipt) bool {
	if !l.shut() && l.drains() {
		u.hits = least(u.hits, l.Burst)
		l.setBacklog(st, now, toWide(roundUp(u.hits.Mul(u.hits, big.NewRat(int64(l.Period), 1)))))
		return true
	}
	n := roundUp(least(u.hits, max(l.MaxCount(), old.MaxCount()))).Int64()
	switch {
	case l.shut():
		st.kept().until, st.kept().hits, st.kept().of = u.until, n, u.most
	case l.FirstHit:
		l.join(st, now, l.began(old, now, u.until), n)
	case l.Algorithm == FixedWindow:
		st.Window().Start, st.Window().End = l.window(now)
		st.Window().Hits = n
	default:
		h := readHeld(st)
		if l.Algorithm == Concurrency {
			n = min(n, MaxHeld)
			m.Permit = permit(n)
		}
		if _, ok := l.hold(&h, m, now, n); !ok {
			return false
		}
		h.write(st)
	}
	return true
}

func least(r *big.Rat, n int64) *big.Rat {
	if most := new(big.Rat).SetInt64(n); r.Cmp(most) > 0 {
		return most
	}
	return r
}

func roundUp(r *big.Rat) *big.Int {
	n := new(big.Int).Add(r.Num(), r.Denom())
	n.Sub(n, big.NewInt(1))
	return n.Div(n, r.Denom())
}

// big returns a as a number of any size.
func (a wide) big() *big.Int {
	n := new(big.Int).SetUint64(a.hi)
	return n.Lsh(n, 64).Or(n, new(big.Int).SetUint64(a.lo))
}

// toWide returns a number that fits a wide as one.
func toWide(n *big.Int) wide {
	lo := new(big.Int).And(n, new(big.Int).SetUint64(^uint64(0)))
	return wide{hi: new(big.Int).Rsh(n, 64).Uint64(), lo: lo.Uint64()}
}
