package cluster

import (
	"errors"
	"slices"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/membership/quorum"
	"github.com/weir-io/weir/ring"
)

// voters returns the voters of this node's log as pings and gossip show them. It does not wait.
func (n *Node) voters() *quorum.Voters {
	v := quorum.Voters{Stateless: n.cfg.Stateless != nil}
	servers, _ := n.cfg.Quorum.Servers() // none if raft is down
	for _, s := range servers {
		if s.Voter {
			_, answers := n.Answers(s.ID)
			emptied, resigned := n.Abstains(s.ID)
			v.Add(s.ID, quorum.Sight{Unreachable: !answers, Emptied: emptied, Resigned: resigned})
		}
	}
	return &v
}

// followsLog reports whether raft's configuration has this node, by its own log.
func (n *Node) followsLog() bool {
	servers, _ := n.cfg.Quorum.Servers() // none if raft is down
	return slices.ContainsFunc(servers, func(s ring.Server) bool { return s.ID == n.cfg.Self.ID })
}

// Abstains reports what gossip knows of another node that answers: that it has lost its log, or that its log
// gives it no vote.
func (n *Node) Abstains(id string) (emptied, resigned bool) {
	g := n.gossip.Load()
	if _, answers := n.Answers(id); !answers || g == nil || id == n.cfg.Self.ID {
		return false, false
	}
	told, _ := g.Find(id)
	return told.Fresh && told.Founders == 0, told.Resigned // a founder is about to start its log
}

// Answers returns the process of a node that answers this one, which may be this one itself. It reports false if
// none does.
func (n *Node) Answers(id string) (ring.Boot, bool) {
	if id == n.cfg.Self.ID {
		return n.cfg.Self.Boot, true
	}
	if p := n.peer(id); p != nil && p.State().Answers {
		return p.Process().Boot, true
	}
	return 0, false
}

// ReachesMembers reports whether this node knows the members, and all of them respond.
func (n *Node) ReachesMembers() bool {
	members := n.Table().Members
	return len(members) > 0 && !slices.ContainsFunc(members, func(m ring.Member) bool {
		_, answers := n.Answers(m.ID)
		return !answers
	})
}

// Hears reports whether a node responds to pings, or gossip has it as alive. A node that is too slow for pings still shows
// in gossip from time to time.
func (n *Node) Hears(id string) bool {
	_, heard := n.Answers(id)
	if g := n.gossip.Load(); !heard && g != nil {
		_, heard = g.Find(id)
	}
	return heard
}

// WhyNoLeader says which voters are missing for an election, whether waiting will help, and what to do.
func (n *Node) WhyNoLeader() string {
	if err := n.Incompatible(); err != nil {
		return err.Error()
	}
	return n.voters().NoLeader()
}

// noLeader returns an error with WhyNoLeader if this node knows no leader, else nil.
func (n *Node) noLeader() error {
	if n.leader() != "" {
		return nil
	}
	return errors.New("there is no leader: " + n.WhyNoLeader())
}

// QuorumWarning says why there is no leader, or that one more failure would lose the quorum. It is empty if
// neither is so, and for a node that is a cluster by itself.
func (n *Node) QuorumWarning() string {
	if n.leader() == "" {
		return n.WhyNoLeader()
	}
	if servers, _ := n.cfg.Quorum.Servers(); len(servers) < 2 {
		return ""
	}
	return n.voters().Risk()
}

// tellResigned tells the others through gossip, while there is no leader, if this node's log gives it no vote.
// A node that stopped earlier may count on that vote.
func (n *Node) tellResigned() {
	resigned := false
	if n.leader() == "" {
		servers, _ := n.cfg.Quorum.Servers()
		resigned = slices.ContainsFunc(servers, func(s ring.Server) bool { return s.ID == n.cfg.Self.ID && !s.Voter })
	}
	n.gossip.Load().Update(func(self *nodeinfo.Info) { self.Resigned = resigned })
}
