package lead

import (
	"cmp"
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
}

// Next returns the most urgent change, if there is one. Each change must be made on the
// configuration that the one before it gave.
func (s *Servers) Next(now time.Duration, v *View) (Change, bool) {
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
		if !server.Voter && v.Table.Find(server.ID) < 0 && s.gone.givenUp(now, server.ID) {
			return Change{Server: server, Remove: true, Why: "gone for long"}, true
		}
	}
	return Change{}, false
}

// nextVoter returns the next step to the number of voters: an odd one, reached two at a time by
// the oldest servers that can vote. A silent voter is replaced. Without a successor it is still wanted back,
// unless two of five are silent: the other three then survive one more failure by themselves.
func (s *Servers) nextVoter(now time.Duration, v *View) (Change, bool) {
	var ready []ring.Server // to vote, oldest first
	var dead *ring.Server
	var followers []ring.Server // that vote and are up
	voters, silent := 0, 0
	for i, server := range v.Servers {
		n := v.find(server.ID)
		switch {
		case server.Voter:
			voters++
			if n != nil && n.Answers && isUp(v.Table, n) && server.ID != v.Self {
				followers = append(followers, server)
			}
			if since, is := s.silent[server.ID]; is && now-since >= replaceAfter {
				dead = cmp.Or(dead, &v.Servers[i])
				silent++
			}
		case n != nil && n.Answers && n.Durable && isUp(v.Table, n):
			ready = append(ready, server)
		}
	}
	switch {
	case voters == 1 && !s.Durable:
		return Change{}, false // the others could not replace what the leader forgets with its process
	case dead != nil && (voters > s.Voters || voters%2 == 0 || silent == 2 && voters == 5 && len(ready) == 0):
		if !s.gone.givenUp(now, dead.ID) {
			return demote(*dead, "it is silent"), true
		}
		return Change{Server: *dead, Remove: true, Why: "voter replaced"}, true
	case voters == s.Voters+1 && len(followers) == s.Voters && isUp(v.Table, v.find(v.Self)):
		return demote(followers[len(followers)-1], "a voter is back beside its successor"), true
	case dead != nil && voters == s.Voters && len(ready) > 0:
		return promote(ready[0], "successor of a voter that is gone"), true
	case voters >= s.Voters || len(ready) == 0:
		return Change{}, false
	case voters%2 == 0 || len(ready) >= 2:
		return promote(ready[0], "new voter"), true
	case dead != nil:
		return promote(ready[0], "successor of a voter that is gone"), true
	}
	return Change{}, false
}

// isUp reports whether the table lists this very process as up.
func isUp(table *ring.Table, n *Node) bool {
	place := table.Find(n.ID)
	return place >= 0 && table.Members[place].Boot == n.Boot && table.Members[place].State == ring.Up
}

// Join returns the change that lets a node follow the log, as a non-voter. ok is false if raft has
// that server already, wherever it is now.
func Join(v *View, id, addr string) (c Change, ok bool, err error) {
	if n := v.find(id); n != nil && n.PeerAddr != addr && n.Answers {
		return c, false, fmt.Errorf("let %s join from %s, while %s answers: %w", id, addr, n.PeerAddr, ErrNameTaken)
	}
	if v.server(id) >= 0 {
		return c, false, nil
	}
	return Change{Server: ring.Server{ID: id, Addr: addr}, Why: "joined"}, true, nil
}
