package lead

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/ring"
)

// ErrNameTaken is returned by [Join] if the joining node has the id of a live member at another
// address. Let in, it would take that member's place in raft.
var ErrNameTaken = errors.New("another node has this id: give --node-id")

// A Change is one change of raft's configuration.
type Change struct {
	Server ring.Server // as it is to be
	Remove bool
	Demote bool   // the server is a voter and loses its vote
	Why    string // in words, for the log
}

func promote(s ring.Server, why string) Change {
	s.Voter = true
	return Change{Server: s, Why: why}
}

func demote(s ring.Server, why string) Change {
	s.Voter = false
	return Change{Server: s, Demote: true, Why: why}
}

// Servers plans raft's configuration: every live node is a server, and as many as wanted vote.
// A server keeps the address that it was added with: where it is now is known from gossip, and raft
// v1.8 has a data race if an address changes while entries are sent there.
// The zero Servers plans for none: Voters must be set.
type Servers struct {
	Voters  int  // 1, 3 or 5
	Durable bool // the leader keeps a data directory

	gone   absences
	silent absences // also counts nodes that gossip reports and that do not answer

	// leaderStayed is the last time at which the leader was not being drained, or else the time of the first plan.
	leaderStayed time.Duration
}

// Next returns the most urgent change, if there is one. Each change must be made on the
// configuration that the one before it gave. If the change demotes the leader, the leader must transfer
// the lead instead, and the next leader makes the change.
func (s *Servers) Next(now time.Duration, v *View) (Change, bool) {
	if self := v.find(v.Self); s.gone == nil || self == nil || !hasState(v.Table, self, ring.Leaving) {
		s.leaderStayed = now
	}
	s.gone.note(now, v)
	answering := *v
	answering.Nodes = slices.DeleteFunc(slices.Clone(v.Nodes), func(n Node) bool { return !n.Answers })
	s.silent.note(now, &answering)
	for i := range v.Nodes {
		if n := &v.Nodes[i]; v.server(n.ID) < 0 && n.PeerAddr != "" && n.Agrees {
			return Change{Server: ring.Server{ID: n.ID, Addr: n.PeerAddr}, Why: "new node"}, true
		}
	}
	if c, ok := s.nextVoter(now, v); ok {
		return c, true
	}
	for _, server := range v.Servers {
		if !server.Voter && v.Table.Find(server.ID) < 0 && s.isGoneForGood(now, v, server.ID) {
			return Change{Server: server, Remove: true, Why: "gone for long"}, true
		}
	}
	return Change{}, false
}

// isGoneForGood reports whether raft can forget a server that the table does not list. A stateless node does not return
// under its id, so it is forgotten soon, unless it may be one of the nodes that are still joining.
func (s *Servers) isGoneForGood(now time.Duration, v *View, id string) bool {
	if since, isGone := s.gone[id]; isGone && v.isStateless() && v.Others == 0 {
		return now-since >= forgetStatelessAfter
	}
	return s.gone.givenUp(now, id)
}

// isUp reports whether the table lists this very process as up.
func isUp(table *ring.Table, n *Node) bool { return hasState(table, n, ring.Up) }

// hasState reports whether the table lists this very process in a state.
func hasState(table *ring.Table, n *Node, state ring.MemberState) bool {
	place := table.Find(n.ID)
	return place >= 0 && table.Members[place].Boot == n.Boot && table.Members[place].State == state
}

// Join returns the change that lets a node follow the log, as a non-voter. ok is false if raft has
// that server already, wherever it is now.
func Join(v *View, id, addr string) (c Change, ok bool, err error) {
	if n := v.find(id); n != nil && n.PeerAddr != addr && n.Answers {
		return c, false, fmt.Errorf("let %s join from %s, while %s responds: %w", id, addr, n.PeerAddr, ErrNameTaken)
	}
	if v.server(id) >= 0 {
		return c, false, nil
	}
	return Change{Server: ring.Server{ID: id, Addr: addr}, Why: "joined"}, true, nil
}
