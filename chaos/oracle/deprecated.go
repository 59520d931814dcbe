package oracle

// Names of release 0215ba2.

// Accuracy returns the share of decisions that are not wrong, 1 if there are none.
//
// Deprecated: Use [Tally.FalseAllows] and [Tally.FalseDenies].
func (t *Tally) Accuracy() float64 {
	if t.Allowed+t.Denied == 0 {
		return 1
	}
	return 1 - float64(t.FalseAllows+t.FalseDenies)/float64(t.Allowed+t.Denied)
}

// Holds reports whether n is in the interval.
//
// Deprecated: Compare n with [Interval.Lo] and [Interval.Hi].
func (i Interval) Holds(n int64) bool { return i.holds(n) }
