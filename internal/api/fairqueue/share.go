package fairqueue

import (
	"container/list"
	"time"
)

// congestedTime is for how long after a refusal a flow serves its newest call first. Not all of its calls will be
// served then, and the newest has the most time left.
const congestedTime = 50 * time.Millisecond

// A share is a node in the tree of waiting calls: the root, a group or a flow. The parts of a share take turns by
// deficit round robin (Shreedhar and Varghese 1996). A part exists only while a call waits in it.
type share struct {
	name   Flow
	parent *share
	place  *list.Element // in parent.members

	members list.List       // holds the parts in the order of their turns, or the waiters of a flow, oldest first
	parts   map[Flow]*share // is nil for a flow
	bytes   int64           // is the memory of all calls that wait below it
	credit  int64           // is the cost that it may spend before the next part's turn

	congestedUntil time.Duration
}

// part returns the part of a name, which it adds if necessary.
func (s *share) part(name Flow) *share {
	p := s.parts[name]
	if p == nil {
		if s.parts == nil {
			s.parts = map[Flow]*share{}
		}
		p = &share{name: name, parent: s}
		p.place, s.parts[name] = s.members.PushBack(p), p
	}
	return p
}

// push adds a call to a flow.
func (s *share) push(w *waiter) {
	w.flow, w.place = s, s.members.PushBack(w)
	for at := s; at != nil; at = at.parent {
		at.bytes += w.cost + waiterBytes
	}
}

// remove takes a call out of the tree, and charges its flow and its group.
func (w *waiter) remove(charge int64) {
	w.flow.members.Remove(w.place)
	for s := w.flow; s != nil; s = s.parent {
		s.bytes -= w.cost + waiterBytes
		s.credit -= charge
		if s.bytes == 0 && s.parent != nil {
			s.parent.members.Remove(s.place)
			delete(s.parent.parts, s.name)
		}
	}
	w.flow = nil
}

// next returns the call whose turn it is. At least one call must wait.
func (s *share) next(now time.Duration, quantum int64) *waiter {
	if s.parts == nil {
		if now < s.congestedUntil {
			return s.members.Back().Value.(*waiter)
		}
		return s.members.Front().Value.(*waiter)
	}
	for {
		p := s.members.Front().Value.(*share)
		if w := p.next(now, quantum); w.cost <= p.credit {
			return w
		}
		p.credit += quantum
		s.members.MoveToBack(p.place)
	}
}

// victimSample is how many parts of a share are compared to find the largest.
const victimSample = 64

// victim returns the call to refuse if the queue is full: the oldest of the largest flow in the largest group.
func (s *share) victim() *waiter {
	e := s.members.Front()
	if s.parts == nil {
		return e.Value.(*waiter)
	}
	largest := e.Value.(*share)
	for n := 0; e != nil && n < victimSample; e, n = e.Next(), n+1 {
		if p := e.Value.(*share); p.bytes > largest.bytes {
			largest = p
		}
	}
	return largest.victim()
}
