package limit

// A prepaid balance is a fixed window that never ends. Its Count is what the client was granted, and its state is what
// the client has spent. The Count is 0 while nothing is granted, and the state then has the shape of any other limit of
// 0. Unlike those limits, a balance goes on counting reports and refunds, because later grants pay its debt.

// MaxBalance is the highest Count of a balance. Numbers up to it are exact in JSON.
const MaxBalance = 1_000_000_000_000_000

// IsBalance reports whether l is a prepaid balance.
func (l *Limit) IsBalance() bool { return l.Calendar == Prepaid }

// MaxCount returns the highest Count that l may have.
func (l *Limit) MaxCount() int64 {
	if l.IsBalance() {
		return MaxBalance
	}
	return MaxCount
}

// countsNothing reports whether reports and refunds leave the states of l alone.
func (l *Limit) countsNothing() bool { return l.Count == 0 && !l.IsBalance() }

// addSpent adds n hits to the state of a balance. A negative n gives hits back, at most those that were spent.
func (l *Limit) addSpent(st *State, now, n int64) {
	spent := min(max(st.Window().Hits+min(n, maxDebt), 0), maxDebt)
	start, end := l.window(now)
	switch {
	case spent == 0:
		*st = State{}
	case l.shut():
		st.kept().until, st.kept().hits = end, spent
	default:
		*st.Window() = Window{Start: start, Hits: spent, End: end}
	}
}
