package alert

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// An expr computes a vector from what the judge has learnt in a round. Each series of a rule's expr is an instance
// of its alert.
type expr struct {
	queries []query // that the nodes must answer for it
	eval    func(*round) vector
}

// fact returns an expr that reads no metric.
func fact(eval func(*round) vector) expr { return expr{eval: eval} }

// then changes the vector of e.
func (e expr) then(f func(*round, vector) vector) expr {
	return expr{e.queries, func(r *round) vector { return f(r, e.eval(r)) }}
}

func (e expr) apply(f func(float64) float64) expr {
	return e.then(func(_ *round, v vector) vector {
		for l := range v {
			v[l] = f(v[l])
		}
		return v
	})
}

func (e expr) keep(f func(float64) bool) expr {
	return e.then(func(_ *round, v vector) vector {
		maps.DeleteFunc(v, func(_ labels, value float64) bool { return !f(value) })
		return v
	})
}

func (e expr) above(x float64) expr   { return e.keep(func(v float64) bool { return v > x }) }
func (e expr) atLeast(x float64) expr { return e.keep(func(v float64) bool { return v >= x }) }
func (e expr) below(x float64) expr   { return e.keep(func(v float64) bool { return v < x }) }

// with changes the vector of e by that of another.
func (e expr) with(other expr, f func(a, b vector) vector) expr {
	return expr{slices.Concat(e.queries, other.queries), func(r *round) vector { return f(e.eval(r), other.eval(r)) }}
}

// per divides, for each series of whole that is not 0. A series that e lacks counts as 0.
func (e expr) per(whole expr) expr {
	return e.with(whole.above(0), func(a, b vector) vector {
		for l := range b {
			b[l] = a[l] / b[l]
		}
		return b
	})
}

// minus subtracts. A series that other lacks counts as 0.
func (e expr) minus(other expr) expr {
	return e.with(other, func(a, b vector) vector {
		for l := range a {
			a[l] -= b[l]
		}
		return a
	})
}

// plus adds. A series that one side lacks counts as 0.
func (e expr) plus(other expr) expr {
	return e.with(other, func(a, b vector) vector {
		for l := range b {
			a[l] += b[l]
		}
		return a
	})
}

// and keeps the series that other has too.
func (e expr) and(other expr) expr {
	return e.with(other, func(a, b vector) vector {
		maps.DeleteFunc(a, func(l labels, _ float64) bool { _, ok := b[l]; return !ok })
		return a
	})
}

// unless drops the series that other has.
func (e expr) unless(other expr) expr {
	return e.with(other, func(a, b vector) vector {
		maps.DeleteFunc(a, func(l labels, _ float64) bool { _, ok := b[l]; return ok })
		return a
	})
}

// or adds the series that only other has.
func (e expr) or(other expr) expr {
	return e.with(other, func(a, b vector) vector { maps.Copy(b, a); return b })
}

// count returns the number of series.
func (e expr) count() expr {
	return e.then(func(_ *round, v vector) vector { return vector{"": float64(len(v))} })
}

// fromNow turns Unix times into the seconds until them.
func (e expr) fromNow() expr {
	return e.then(func(r *round, v vector) vector {
		for l := range v {
			v[l] -= float64(r.now.Unix())
		}
		return v
	})
}

// changed keeps the one value of e for a time after it has changed. The judge remembers it under a name.
func (e expr) changed(name string, within time.Duration) expr {
	return e.then(func(r *round, v vector) vector {
		m, known := r.marks[name]
		if value, ok := v[""]; ok && value != m.Value {
			if m.Value = value; known {
				m.Changed = r.now
			}
			r.marks[name] = m
		}
		if r.now.Sub(m.Changed) >= within {
			return vector{}
		}
		return v
	})
}

// p99 turns the buckets of histograms, whose last label is le, into their 99th percentiles. It leaves out those
// with fewer than a hundred observations.
func (e expr) p99() expr {
	return e.then(func(_ *round, v vector) vector {
		histograms := map[labels]map[float64]float64{}
		for l, count := range v {
			others, le, _ := strings.Cut(string(l), string(label("le", "")))
			if histograms[labels(others)] == nil {
				histograms[labels(others)] = map[float64]float64{}
			}
			bound, _ := strconv.ParseFloat(le, 64) // a node has written it
			histograms[labels(others)][bound] = count
		}
		out := vector{}
		for l, buckets := range histograms {
			if all := buckets[math.Inf(1)]; all >= 100 {
				out[l] = valueAt(0.99*all, buckets)
			}
		}
		return out
	})
}

// valueAt returns the observation of a rank, supposing that those of a bucket are spread evenly.
func valueAt(rank float64, buckets map[float64]float64) (lower float64) {
	var fewer float64
	for _, upper := range slices.Sorted(maps.Keys(buckets)) {
		if math.IsInf(upper, 1) {
			break
		}
		if buckets[upper] >= rank {
			return lower + (upper-lower)*(rank-fewer)/(buckets[upper]-fewer)
		}
		lower, fewer = upper, buckets[upper]
	}
	return lower
}
