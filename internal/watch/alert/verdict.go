package alert

import (
	"maps"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/watch/notify"
)

// A round is what the judge has learnt from the members at one time.
type round struct {
	members  []Member
	now      time.Time
	readings map[string]readings // by the id of each node that answered
	down     []string            // ids
	led      bool                // there is a leader
	partial  bool                // readings are missing that may come back at once: nothing is resolved
	marks    map[string]mark     // those of the verdict
	// stateless is [Config.Stateless].
	stateless bool

	// facts, notes and receivers are set only for a diagnosis.
	notes     map[string]*Notes
	facts     Facts
	receivers []notify.Status
}

// A mark is a value that the judge remembers.
type mark struct {
	Value   float64   `json:"value"`
	Changed time.Time `json:"changed,omitzero"`
}

// An active instance is pending or fires.
type active struct {
	Since  time.Time `json:"since"` // when it began to be pending
	Firing bool      `json:"firing"`
	Value  float64   `json:"value"`
}

// maxInstances bounds the instances of one rule. Those that are there stay.
const maxInstances = 100

// A verdict is the state of all alerts. It is not changed once it is made.
type verdict struct {
	Active map[string]map[labels]active `json:"active"` // by the id of the rule
	Marks  map[string]mark              `json:"marks"`
}

// next returns the verdict after a round.
func (v verdict) next(r *round) verdict {
	next := verdict{Active: map[string]map[labels]active{}, Marks: map[string]mark{}}
	maps.Copy(next.Marks, v.Marks)
	r.marks = next.Marks
	for i := range rules {
		if instances := rules[i].judge(r, v.Active[rules[i].id()]); len(instances) > 0 {
			next.Active[rules[i].id()] = instances
		}
	}
	return next
}

// judge returns the instances of a rule after a round.
func (rl *rule) judge(r *round, before map[labels]active) map[labels]active {
	values, after := rl.when.eval(r), map[labels]active{}
	for l, a := range before {
		// A rule that reads no metrics misses none.
		if _, holds := values[l]; holds || r.partial && len(rl.when.queries) > 0 {
			after[l] = a
		}
	}
	for _, l := range slices.Sorted(maps.Keys(values)) {
		a, known := after[l]
		if !known && len(after) >= maxInstances {
			continue
		} else if !known {
			a.Since = r.now
		}
		a.Value, a.Firing = values[l], a.Firing || r.now.Sub(a.Since) >= rl.hold
		after[l] = a
	}
	return after
}

// alertOf returns an instance as receivers and readers get it.
func (rl *rule) alertOf(l labels, a active) notify.Alert {
	pairs := l.pairs()
	if a.Firing {
		a.Since = a.Since.Add(rl.hold)
	}
	return notify.Alert{
		Name: rl.name, Severity: rl.severity, Labels: pairs, Summary: expand(rl.summary, pairs, a.Value),
		Description: rl.description, Runbook: rl.runbook(), Since: a.Since,
	}
}

// firingBeyond returns the instances that fire, except for those that fire in another verdict.
func (v verdict) firingBeyond(other verdict) (all []notify.Alert) {
	for i := range rules {
		id := rules[i].id()
		for _, l := range slices.Sorted(maps.Keys(v.Active[id])) {
			if a := v.Active[id][l]; a.Firing && !other.Active[id][l].Firing {
				all = append(all, rules[i].alertOf(l, a))
			}
		}
	}
	return all
}
