package lead

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/ring"
)

// forgetAfter is how long a member or a voter may be gone before it is given up.
const forgetAfter = 10 * time.Minute

// forgetStatelessAfter replaces forgetAfter for a stateless node that has left the table.
const forgetStatelessAfter = 3 * time.Second

// replaceAfter is how long a voter may fail to answer before it loses its vote to a healthy member. It loses the vote sooner if
// it has lost its partitions.
const replaceAfter = 5 * time.Second

// shrinkAfter is how long two of five voters, or a stateless one, may fail to answer before they lose their votes without
// successors. It outlasts a restart of the process.
const shrinkAfter = 30 * time.Second

// leaderLeavesAfter is how long a leader that is being drained keeps its vote. A node transfers the lead before its drain, so this
// leader got it from another voter that stops too. A second election at once would delay the moves of the other votes.
const leaderLeavesAfter = 2 * time.Second

// A Node is a live node of the leader's cluster, as gossip and pings show it. The leader is one
// of them: it agrees and answers.
type Node struct {
	nodeinfo.Info
	Agrees        bool                 // it has the same cluster, protocol and ring settings
	Answers       bool                 // it answers pings
	Epoch         ring.Epoch           // of the table it has applied
	PolicyVersion bucket.PolicyVersion // that it has applied
}

// A View is what the leader sees at one moment.
type View struct {
	Self          string               // id of the leader
	Nodes         []Node               // live nodes of this cluster, sorted by id
	Others        int                  // live nodes that are in no cluster or in another one
	Servers       []ring.Server        // raft's newest configuration
	Table         *ring.Table          // the newest
	PolicyVersion bucket.PolicyVersion // that the leader has applied
}

// find returns a live node by id, nil if there is none.
func (v *View) find(id string) *Node {
	i, ok := slices.BinarySearchFunc(v.Nodes, id, func(n Node, id string) int {
		switch {
		case n.ID < id:
			return -1
		case n.ID > id:
			return 1
		}
		return 0
	})
	if !ok {
		return nil
	}
	return &v.Nodes[i]
}

// Absent returns the ids of the table's members that are not alive.
func (v *View) Absent() (ids []string) {
	for _, m := range v.Table.Members {
		if v.find(m.ID) == nil {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// server returns the place of a node among raft's servers, -1 if it is none.
func (v *View) server(id string) int {
	return slices.IndexFunc(v.Servers, func(s ring.Server) bool { return s.ID == id })
}

// absences are the times since when members and servers are not alive, by id.
type absences map[string]time.Duration

// note brings the times up to date and drops those of nodes that are back or unknown.
func (a *absences) note(now time.Duration, v *View) {
	before := *a
	*a = absences{}
	add := func(id string) {
		if v.find(id) != nil {
			return
		}
		since, known := before[id]
		if !known {
			since = now
		}
		(*a)[id] = since
	}
	for _, m := range v.Table.Members {
		add(m.ID)
	}
	for _, s := range v.Servers {
		add(s.ID)
	}
}

// givenUp reports whether a node has been gone for so long that it is given up.
func (a absences) givenUp(now time.Duration, id string) bool {
	since, gone := a[id]
	return gone && now-since >= forgetAfter
}

// isStateless reports whether the leader is stateless. All other members then are too.
func (v *View) isStateless() bool {
	self := v.find(v.Self)
	return self != nil && self.Stateless
}
