package event

import (
	"slices"

	"github.com/weir-io/weir/ring"
)

// A Situation is what a node knows of the cluster at one step.
type Situation struct {
	Self     Process
	Table    *ring.Table // the newest applied
	Alive    []Process   // other processes that answer pings, sorted
	Slow     []Process   // whose circuit breaker is open
	Leased   bool
	Replaced bool // it has no lease, and another member says that its partitions have moved
}

// Is reports whether p is the process that a table lists as a member.
func (p Process) Is(m *ring.Member) bool { return p.ID == m.ID && p.Boot == m.Boot }

// Reaches reports whether a member is this process, or one that answers it.
func (s *Situation) Reaches(m *ring.Member) bool {
	return s.Self.Is(m) || slices.Contains(s.Alive, Process{ID: m.ID, Boot: m.Boot})
}

// Place returns the place of a process among the members, ring.None if it is no member.
func (s *Situation) Place(p Process) int16 {
	if i := s.Table.Find(p.ID); i >= 0 && p.Is(&s.Table.Members[i]) {
		return int16(i)
	}
	return ring.None
}
