package alert

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// labels name a series: pairs of NAME=VALUE, each behind a separator.
type labels string

const separator = "\n"

func label(name, value string) labels { return labels(separator + name + "=" + value) }

// pairs returns the values by their names.
func (l labels) pairs() map[string]string {
	pairs := map[string]string{}
	for pair := range strings.SplitSeq(string(l), separator) {
		if name, value, ok := strings.Cut(pair, "="); ok {
			pairs[name] = value
		}
	}
	return pairs
}

// A vector has a value for each of some series.
type vector map[labels]float64

// instance is the label that has the id of a node.
const instance = "instance"

// A query is what each node reads of one of its metrics.
type query struct {
	metric string
	where  []string // NAME=A|B or NAME!=A|B; a series must meet all
	by     []string // the labels that stay; series that differ in others are added up
	// If over is above 0, the reading is the increase in a window of this length that ended offset ago.
	over, offset time.Duration
	age          time.Duration // a node leaves out what it has counted for less than this
}

func metric(name string, where ...string) query { return query{metric: name, where: where} }

func (q query) in(over time.Duration) query       { q.over = over; return q }
func (q query) before(offset time.Duration) query { q.offset = offset; return q }
func (q query) aged(age time.Duration) query      { q.age = age; return q }

// name is the same at all nodes that read the same.
func (q query) name() string {
	return fmt.Sprint(q.metric, q.where, q.by, q.over, q.offset, q.age)
}

// step is the grain of the query's history. Windows begin and end at its multiples.
func (q query) step() time.Duration {
	switch {
	case q.over > time.Hour:
		return time.Hour
	case q.over == time.Hour:
		return time.Minute
	}
	return sampleEvery
}

// fold adds up the series that the query is about.
func (q query) fold(all []series) vector {
	v := vector{}
	for _, s := range all {
		if slices.ContainsFunc(q.where, func(condition string) bool { return !s.meets(condition) }) {
			continue
		}
		var l labels
		for _, name := range q.by {
			l += label(name, s.labels[name])
		}
		v[l] += s.value
	}
	return v
}

func (s series) meets(condition string) bool {
	name, values, _ := strings.Cut(condition, "=")
	name, negated := strings.CutSuffix(name, "!")
	for value := range strings.SplitSeq(values, "|") {
		if value == s.labels[name] {
			return !negated
		}
	}
	return negated
}

// sum, max and min combine the readings of all nodes, and keep some labels. Only the first may be instance.
func (q query) sum(by ...string) expr {
	return q.combine(by, func(a, b float64) float64 { return a + b })
}
func (q query) max(by ...string) expr {
	return q.combine(by, func(a, b float64) float64 { return max(a, b) })
}
func (q query) min(by ...string) expr {
	return q.combine(by, func(a, b float64) float64 { return min(a, b) })
}

// rate is the sum for one second.
func (q query) rate(by ...string) expr {
	return q.sum(by...).apply(func(v float64) float64 { return v / q.over.Seconds() })
}

func (q query) combine(by []string, with func(a, b float64) float64) expr {
	apart := len(by) > 0 && by[0] == instance
	if q.by = by; apart {
		q.by = by[1:]
	}
	name := q.name()
	return expr{[]query{q}, func(r *round) vector {
		out := vector{}
		for id, node := range r.readings {
			for l, v := range node[name] {
				if apart {
					l = label(instance, id) + l
				}
				if other, ok := out[l]; ok {
					v = with(other, v)
				}
				out[l] = v
			}
		}
		return out
	}}
}
