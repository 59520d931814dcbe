package stateless

import (
	"cmp"
	"strings"
	"time"
)

// A Phase says how far a node is on its way into a cluster.
type Phase string

// The phases of a boot, in their order.
const (
	// Fresh is the phase of a node that has not chosen a cluster.
	Fresh Phase = "fresh"
	// Entering is the phase of a node that is founding or joining a cluster, and has not yet seen its leader.
	Entering Phase = "entering"
	// Member is the phase of a node that has had a leader at some time.
	Member Phase = "member"
)

// A Boot identifies one boot of a node.
type Boot struct {
	ID string `json:"id"`
	// Number is the time at which the boot began, by the node's own clock.
	Number uint64 `json:"number"`
}

// before reports whether b is older than other. All nodes agree on this order, even if their clocks differ.
func (b Boot) before(other Boot) bool {
	return cmp.Or(cmp.Compare(b.Number, other.Number), strings.Compare(b.ID, other.ID)) < 0
}

// A Status is what a node reports about itself in a probe. Nodes of different releases exchange it as JSON.
type Status struct {
	Boot  Boot  `json:"boot"`
	Phase Phase `json:"phase"`
	// Addr is the node's advertised gossip address.
	Addr string `json:"addr"`
	// Founder is the node that a fresh node expects to found the cluster. Nodes whose only seed is this node learn about each
	// other from it.
	Founder Boot `json:"founder,omitzero"`

	// Cluster is the id of the cluster that the node has founded or chosen. It is empty until a new cluster has an id.
	Cluster string `json:"cluster,omitempty"`
	// Founded is the time at which that cluster was founded, in Unix nanoseconds by its founder's clock.
	Founded int64 `json:"founded,omitempty"`
	// Mature is set if the cluster is at least ten minutes old.
	Mature bool `json:"mature,omitempty"`
	// Members is the number of the cluster's members that are up.
	Members int `json:"members,omitempty"`
	// HasLeader is set if the node knows a leader. LeaderFor is how long it has known one without interruption.
	HasLeader bool          `json:"has_leader,omitempty"`
	LeaderFor time.Duration `json:"leader_for,omitempty"`
}

// compareClusters returns a positive number if the cluster of a is better than that of b.
//
// Maturity comes first, so that a short split never costs the counts of the side that kept the quorum.
func compareClusters(a, b Status) int {
	switch {
	case a.Mature && !b.Mature:
		return 1
	case b.Mature && !a.Mature:
		return -1
	}
	return cmp.Or(cmp.Compare(a.Members, b.Members), cmp.Compare(b.Founded, a.Founded), strings.Compare(b.Cluster, a.Cluster))
}

// A Survey is the result of probing all seeds once. It omits the live members of the node's own cluster.
type Survey struct {
	// Resolved is set if the seeds resolved to at least one address.
	Resolved bool
	// Nodes has the status of each other node that responded.
	Nodes []Status
	// Failures says for each address of a seed why it led to no usable node. The key "" is for the lookup of the seeds.
	Failures map[string]error
}

// best returns the node with the best cluster among those that a function accepts.
func (s *Survey) best(accept func(Status) bool) (best Status, found bool) {
	for _, node := range s.Nodes {
		if node.HasLeader && node.Cluster != "" && accept(node) && (!found || compareClusters(node, best) > 0) {
			best, found = node, true
		}
	}
	return best, found
}

// A Reason says why a node starts over. It is the value of a metric's label.
type Reason string

// The reasons to start over.
const (
	NoLeader Reason = "no_leader"
	Merge    Reason = "merge"
	// Address is the reason of a node that had guessed its own address wrongly.
	Address Reason = "address"
)

// A Restart is what one boot passes on to the next.
type Restart struct {
	Reason Reason
	// Cluster is the id of the cluster that the node has left.
	Cluster string
	// Join is the gossip address of a member of the better cluster, after a merge.
	Join string
	// Founds is set at one survivor of a cluster without a leader. It founds the next cluster without searching for one.
	Founds bool
	// Served is set if the node returned verdicts until it corrected its address. Its clients wait, so it searches only briefly.
	Served bool
}

// Hooks connects the cluster of one boot to the process, which outlasts it.
type Hooks struct {
	// Previous is [Config.Previous].
	Previous Restart
	// Serves reports whether the node returns verdicts.
	Serves func() bool
	// StartOver asks the process to end this boot and begin the next. It does not block, and may be called again.
	StartOver func(Restart)
}
