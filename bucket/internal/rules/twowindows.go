package rules

import "github.com/weir-io/weir/bucket/limit"

// InForm returns r with [limit.Limit.TwoWindows] set as asked, if its limit has two forms. It allocates once for each rule.
func InForm(r *Rule, twoWindows bool) *Rule {
	twoWindows = twoWindows && r.Limit.HasTwoForms()
	if r.Limit.TwoWindows == twoWindows {
		return r
	}
	other := r.otherForm.Load()
	if other == nil {
		other = r.With(r.Limit)
		other.Limit.TwoWindows, other.factor, other.assumed = twoWindows, r.factor, r.assumed
		r.otherForm.Store(other)
	}
	return other
}

// windowLog is the algorithm of a stored rule whose sliding window has two forms, and whose states are logs. Release
// v0.10.0 refuses that number. It would otherwise read the cells as two windows.
const windowLog = limit.Concurrency + 1

// storedAlgorithm returns the number that says how the states of l are written.
func storedAlgorithm(l *limit.Limit) limit.Algorithm {
	if l.HasTwoForms() && !l.TwoWindows {
		return windowLog
	}
	return l.Algorithm
}

// readForm undoes storedAlgorithm.
func readForm(l *limit.Limit) {
	l.TwoWindows = l.HasTwoForms()
	if l.Algorithm == windowLog {
		l.Algorithm = limit.SlidingWindow
	}
}
