package incidents

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxErasures is how many erasures wait for the judge or for one detector. Beyond it, the detectors begin anew.
const maxErasures = 4096

// An erasure is a value to forget, in some domains or with nil in all.
type erasure struct {
	domains []string
	subject detect.Subject
}

// Forget erases a label from this node's sample, incidents and disk, and returns in how many incidents it was. Saved
// baselines are dropped. The leader's detectors forget the label at the start of the next round, and save anew.
func (t *Tracker) Forget(domains []string, attribute, label string) (erased int) {
	e, s := erasure{domains, detect.Subject{Attribute: attribute, Value: label}}, t.sampler
	s.asking.Lock()
	for r := range records(s.takeLocked(nil)) {
		if !r.has(e.subject) || !watch.Covers(domains, r.domain()) {
			s.early = append(s.early, r.all...)
		}
	}
	s.asking.Unlock()

	defer t.store()
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.forgotten) <= maxErasures {
		t.forgotten = append(t.forgotten, e)
	}
	maps.DeleteFunc(t.saves, func(domain string, _ []byte) bool { return watch.Covers(domains, domain) })
	b := *t.board
	b.incidents, b.Packed = slices.Clone(b.incidents), slices.Clone(b.Packed)
	for i, m := range b.incidents {
		if m = proto.CloneOf(m); e.erase(m) {
			b.incidents[i], b.Packed[i] = m, pack(m)
			erased++
		}
	}
	t.board = &b
	return erased
}

// erase takes the value out of an incident, and reports whether it was there.
func (e *erasure) erase(m *weirv1.Incident) bool {
	is := func(s *weirv1.IncidentSubject) bool {
		return s.GetAttribute() == e.subject.Attribute && s.GetValue() == e.subject.Value
	}
	p := m.GetProposal()
	target := e.subject.Attribute == detect.Path && m.GetTarget().GetPath() == e.subject.Value
	named := target || slices.ContainsFunc(m.GetSubjects(), is)
	if !watch.Covers(e.domains, m.GetDomain()) || !named && !slices.ContainsFunc(p.GetHit(), is) {
		return false
	}
	if m.Subjects = slices.DeleteFunc(m.Subjects, is); target {
		m.Target.Path = new("(erased)")
	}
	if p != nil {
		if p.Hit = slices.DeleteFunc(p.Hit, is); named {
			p.Document, p.Summary, p.Reason = "", "", ""
		}
	}
	return true
}

// forget carries out the erasures that have come since it was last called.
func (j *judge) forget() {
	j.mu.Lock()
	all := j.forgotten
	j.forgotten = nil
	j.mu.Unlock()
	if len(all) > maxErasures {
		clear(j.domains)
		for id, c := range j.cases {
			if kept := j.current().find(id); kept != nil { // Forget has erased all values there
				c.Incident, c.found = proto.CloneOf(kept), nil
			}
		}
	}
	for _, e := range all {
		for name, d := range j.domains {
			if watch.Covers(e.domains, name) {
				if d.forget = append(d.forget, e.subject); len(d.forget) > maxErasures {
					delete(j.domains, name)
				}
			}
		}
		for _, c := range j.cases {
			if e.erase(c.Incident) {
				c.found = nil
			}
		}
	}
}

func (b *board) find(id string) *weirv1.Incident {
	for _, m := range b.incidents {
		if m.GetId() == id {
			return m
		}
	}
	return nil
}
