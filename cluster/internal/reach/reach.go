// Package reach knows which members reach which. A node that cannot reach an owner uses that to find
// a member that passes its checks on.
//
// Nodes report trouble only: the members that are silent to them or replaced, and that they have no
// lease. A member without a recent [Report] is taken to reach everyone, so a healthy cluster sends nothing.
//
// A [Machine] does no I/O, is handed the time and starts no goroutine. One goroutine uses it. A [Map]
// is immutable.
package reach

import (
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

const (
	every = 250 * time.Millisecond // between two equal reports
	lasts = time.Second            // how long a report counts
)

// A Report is the trouble that one node has.
type Report struct {
	Silent   []string // ids of members whose process in the table does not answer the node
	Replaced []string // ids of members that answer it, and whose partitions were moved by force
	Unleased bool
}

func (r *Report) empty() bool { return len(r.Silent)+len(r.Replaced) == 0 && !r.Unleased }

// A Map is the recent reports of the other members.
type Map []heard

type heard struct {
	Report
	from  string
	until int64 // monotonic time
	// wasSilent is set in place of Report for a report that a better one has replaced. A sender has at most one of each kind.
	wasSilent []string
}

// Reaches reports whether one member reaches another, as far as is known.
func (m Map) Reaches(from, to string) bool {
	return !slices.ContainsFunc(m, func(h heard) bool { return h.from == from && slices.Contains(h.Silent, to) })
}

// LostLately reports whether one member does not reach another, or did not reach it when its links began to return, at most a second ago.
func (m Map) LostLately(from, to string) bool {
	return !m.Reaches(from, to) || slices.ContainsFunc(m, func(h heard) bool { return h.from == from && slices.Contains(h.wasSilent, to) })
}

// Leased reports whether a member has a lease, as far as is known.
func (m Map) Leased(id string) bool {
	return !slices.ContainsFunc(m, func(h heard) bool { return h.from == id && h.Unleased })
}

// Replaced reports whether a member has lost its partitions by the table of another one. A member that
// does not hear the leader learns it in no other way.
func (m Map) Replaced(id string) bool {
	return slices.ContainsFunc(m, func(h heard) bool { return slices.Contains(h.Replaced, id) })
}

// ReachesReplaced reports whether one member has said that it reaches another, whose partitions were moved by force.
func (m Map) ReachesReplaced(from, to string) bool {
	return slices.ContainsFunc(m, func(h heard) bool { return h.from == from && slices.Contains(h.Replaced, to) })
}

// A Machine makes the reports of one node and keeps those of the others. The zero Machine is ready.
type Machine struct {
	known  Map
	told   Report
	toldAt int64 // monotonic time
}

// Map returns the recent reports of the other members.
func (m *Machine) Map() Map { return m.known }

// Step returns the report to send to all members that answer, nil if none is due.
func (m *Machine) Step(now event.Time, s *event.Situation) *Report {
	if old := func(h heard) bool { return now.Mono >= h.until }; slices.ContainsFunc(m.known, old) {
		m.known = slices.DeleteFunc(slices.Clone(m.known), old)
	}
	r := Report{Unleased: !s.Leased}
	for i := range s.Table.Members {
		switch member := &s.Table.Members[i]; {
		case member.State != ring.Silent && !s.Reaches(member):
			r.Silent = append(r.Silent, member.ID)
		case member.State == ring.Silent && s.Reaches(member) && s.Leased:
			r.Replaced = append(r.Replaced, member.ID)
		}
	}
	if r.Unleased == m.told.Unleased && slices.Equal(r.Silent, m.told.Silent) && slices.Equal(r.Replaced, m.told.Replaced) &&
		(r.empty() || now.Mono-m.toldAt < int64(every)) {
		return nil
	}
	m.told, m.toldAt = r, now.Mono
	return new(m.told)
}

// Received takes the report of another node.
func (m *Machine) Received(now event.Time, from string, r *Report) {
	m.known = slices.Clone(m.known)
	if i := slices.IndexFunc(m.known, func(h heard) bool { return h.from == from && h.wasSilent == nil }); i >= 0 {
		silent := m.known[i].Silent
		m.known = slices.Delete(m.known, i, i+1)
		recovers := slices.ContainsFunc(silent, func(id string) bool { return !slices.Contains(r.Silent, id) })
		if recovers && !slices.ContainsFunc(m.known, func(h heard) bool { return h.from == from }) {
			m.known = append(m.known, heard{wasSilent: silent, from: from, until: now.Mono + int64(lasts)})
		}
	}
	if !r.empty() {
		m.known = append(m.known, heard{Report: *r, from: from, until: now.Mono + int64(lasts)})
	}
}
