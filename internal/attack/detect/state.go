package detect

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// maxQuiet is the most quiet subjects. Beyond it, those that were to be quiet for the shortest time are dropped.
const maxQuiet = 4 * MaxSubjects

// Quiet ends the open incidents of subjects, and raises none for them before until.
func (d *Detector) Quiet(subjects []Subject, until time.Time) {
	for _, s := range subjects {
		d.quiet[keyOf(s)] = until.UnixNano()
	}
	if len(d.quiet) > maxQuiet {
		least := slices.Sorted(maps.Values(d.quiet))[len(d.quiet)-maxQuiet-1]
		maps.DeleteFunc(d.quiet, func(_ key, until int64) bool { return until <= least })
	}
	for _, c := range slices.Clone(d.open) {
		if slices.ContainsFunc(c.Subjects, func(s Subject) bool { return d.quiet[keyOf(s)] > d.now }) {
			d.end(c)
		}
	}
}

// isQuiet reports whether a hit has a quiet client, network, user agent or path.
func (d *Detector) isQuiet(h *hit) bool {
	if len(d.quiet) == 0 {
		return false
	}
	if h.from != nil {
		for k, ok := h.from.key, true; ok; k, ok = k.wider() {
			if d.quiet[k] > d.now {
				return true
			}
		}
	}
	return max(d.quiet[key{attribute: UserAgent, user: h.agent.text}], d.quiet[key{attribute: Path, user: h.path.text}],
		d.quiet[key{attribute: Path, user: h.path.shape}]) > d.now
}

// Forget erases all that the Detector knows of a subject. An incident that has no other subject is dropped.
func (d *Detector) Forget(s Subject) {
	k := keyOf(s)
	gone := func(h *hit) bool {
		return h.from != nil && h.from.key == k || s == Subject{UserAgent, h.agent.text} || s == Subject{Path, h.path.text}
	}
	d.history = slices.DeleteFunc(d.history, gone)
	for _, other := range d.sources {
		other.hits = slices.DeleteFunc(other.hits, gone)
	}
	d.active = slices.DeleteFunc(d.active, func(active *source) bool { return active.key == k })
	delete(d.sources, k)
	delete(d.quiet, k)
	delete(d.claims, k)
	switch s.Attribute {
	case UserAgent:
		delete(d.agents, s.Value)
	case Path:
		delete(d.routes, s.Value)
		delete(d.usual.Strangers, s.Value)
	}
	for _, c := range slices.Clone(d.open) {
		delete(c.members, k)
		delete(c.lastUser, k)
		delete(c.wentOn, k)
		c.latest.hits = slices.DeleteFunc(c.latest.hits, gone)
		c.Subjects = slices.DeleteFunc(slices.Clone(c.Subjects), func(other Subject) bool { return other == s })
		if s == (Subject{Path, c.Target}) {
			c.Target = ""
		}
		if c.Agent != nil && s == (Subject{UserAgent, *c.Agent}) {
			c.Agent = nil
		}
		if m := c.Mark; m != nil && (s == Subject{Path, m.Shape} || m.Agent != nil && s == Subject{UserAgent, *m.Agent}) {
			c.Mark = nil
		}
		if len(c.Subjects) == 0 {
			d.end(c)
		}
	}
}

// saved is what one Detector hands to another.
type saved struct {
	Now   int64       `json:"now"`
	Usual usual       `json:"usual"`
	Open  []*incident `json:"open"`
	Quiet []quiet     `json:"quiet"`
	// Paces are the usual requests a round of the busiest sources, by a hash of their subject.
	Paces map[uint32]float64 `json:"paces"`
}

type quiet struct {
	Subject Subject `json:"subject"`
	Until   int64   `json:"at"`
}

// Save returns the baselines, the quiet subjects and the open incidents, for another Detector to go on with.
func (d *Detector) Save() []byte {
	s := saved{Now: d.now, Usual: d.usual, Open: d.open, Paces: map[uint32]float64{}}
	busy := slices.DeleteFunc(slices.Collect(maps.Values(d.sources)), func(s *source) bool { return s.pace < leastHits })
	slices.SortFunc(busy, func(a, b *source) int { return cmp.Or(cmp.Compare(b.pace, a.pace), compareKeys(a.key, b.key)) })
	for _, b := range busy[:min(len(busy), maxTargets)] {
		s.Paces[hashOf(b.key.subject().Value)] = b.pace
	}
	for _, k := range slices.SortedFunc(maps.Keys(d.quiet), compareKeys) {
		s.Quiet = append(s.Quiet, quiet{k.subject(), d.quiet[k]})
	}
	text, err := json.Marshal(s)
	if err != nil {
		panic(fmt.Sprintf("detect: a figure is not a number: %v", err))
	}
	return text
}

// SavedAt returns the time of what [Detector.Save] returned.
func SavedAt(text []byte) time.Time {
	var s struct{ Now int64 }
	_ = json.Unmarshal(text, &s) // a damaged save counts as the oldest
	return timeOf(s.Now)
}

// Restore takes what [Detector.Save] returned. It is called before the first Add.
func (d *Detector) Restore(text []byte) error {
	s := saved{Usual: newUsual()}
	if err := json.Unmarshal(text, &s); err != nil {
		return fmt.Errorf("restore detector of %q: %w", d.cfg.Domain, err)
	}
	if s.Usual.Strangers == nil || s.Usual.Traits == nil || slices.Contains(s.Open, nil) {
		return fmt.Errorf("restore detector of %q: a part is null", d.cfg.Domain)
	}
	d.now, d.usual, d.open, d.paces = s.Now, s.Usual, s.Open, s.Paces
	for _, q := range s.Quiet {
		d.quiet[keyOf(q.Subject)] = q.Until
	}
	for _, c := range d.open {
		c.makeMaps()
		c.onTarget = float64(c.Checks)
		for _, subject := range c.Subjects {
			d.claims[keyOf(subject)], c.members[keyOf(subject)] = c, 1
		}
	}
	return nil
}
