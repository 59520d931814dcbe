package lead

import (
	"maps"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/ring"
)

// lookEvery is the longest time between two looks.
const lookEvery = time.Second

// Members finds the processes that may be members of the table: live ones whose log is current.
// Which of them are, and what rows they have, is for the control plane to plan, which knows their
// leases. The zero Members has seen nothing.
type Members struct {
	// Debounce is how long a first table waits for nodes that are in sight and do not follow
	// the log yet: their rows would have to move later. 0 = 1s.
	Debounce time.Duration

	gone  absences
	due   map[string]mark // what a process must have applied to be current, by id
	waits bool            // for nodes, since first
	first time.Duration
}

// A mark is a place in the log, as it was in force when a process was first seen.
type mark struct {
	boot    ring.Boot
	epoch   ring.Epoch
	version bucket.PolicyVersion
}

// Next returns the processes that may be members now, sorted by id, and the ids of members that are
// given up. ready is false while a first table waits. wait is the time until Next is due again.
func (m *Members) Next(now time.Duration, v *View) (list []ring.Member, gone []string, ready bool, wait time.Duration) {
	m.gone.note(now, v)
	maps.DeleteFunc(m.due, func(id string, due mark) bool { n := v.find(id); return n == nil || n.Boot != due.boot })
	for i := range v.Nodes {
		if n := &v.Nodes[i]; v.server(n.ID) >= 0 && m.current(v, n) {
			list = append(list, n.Member)
		}
	}
	for _, member := range v.Table.Members {
		if m.gone.givenUp(now, member.ID) {
			gone = append(gone, member.ID)
		}
	}
	if len(v.Table.Members) > 0 || len(list) >= len(v.Nodes)+v.Others {
		return list, gone, true, lookEvery
	}
	if !m.waits {
		m.waits, m.first = true, now
	}
	debounce := m.Debounce
	if debounce == 0 {
		debounce = time.Second
	}
	if left := m.first + debounce - now; left > 0 {
		return list, gone, false, left
	}
	return list, gone, true, lookEvery
}

// GiveUp counts a node as gone for long, unless it is alive.
func (m *Members) GiveUp(now time.Duration, id string) {
	if m.gone == nil {
		m.gone = absences{}
	}
	m.gone[id] = now - forgetAfter
}

// current reports whether the log of a node is current: whether it has applied what was in force
// at the leader when the process began to answer. One that was paused for long does not know which
// partitions it has lost, and answers before it does.
func (m *Members) current(v *View, n *Node) bool {
	if n.ID == v.Self {
		return true
	}
	if !n.Agrees || !n.Answers {
		delete(m.due, n.ID)
		return false
	}
	due, known := m.due[n.ID]
	if !known {
		if m.due == nil {
			m.due = map[string]mark{}
		}
		due = mark{n.Boot, v.Table.Epoch, v.PolicyVersion}
		m.due[n.ID] = due
	}
	return n.Epoch >= due.epoch && n.PolicyVersion >= due.version
}
