package limit

// Refund gives back n hits that a limit, by, took, named by their receipt, and reports whether
// there was something to give back: nothing is left of a window that is over, or of tokens that
// have come back by themselves. last is when the state was charged last. A nil by means that
// nothing was charged since.
func (l *Limit) Refund(by *Limit, st *State, a *Arena, now, last, n int64, receipt Receipt) bool {
	if l.IsBalance() && (by == nil || by.IsBalance()) {
		spent := st.Window().Hits
		l.addSpent(st, now, -n)
		return spent > 0
	}
	if l.shut() || l.IsBalance() || (by != nil && by.Algorithm != l.Algorithm && by.counter() != l.counter()) {
		return false
	}
	switch l.counter() {
	case TokenBucket, LeakyBucket:
		tat := timeNear(now, receipt)
		// At another pace than it was given, a receipt is good while it is the newest.
		return (by == nil || sameShape(by, l) || l.arrival(st) == tat) && l.refundGCRA(st, now, last, n, tat)
	case FixedWindow:
		return l.refundFixed(st, now, n, receipt)
	case SlidingLog:
		taken := timeNear(now, receipt)
		return taken <= max(now, last) && l.refundLog(st, a, now, n, taken)
	default:
		return ReleasePermits(st, a, now, receipt) > 0
	}
}
