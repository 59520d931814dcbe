package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/skew"
	"github.com/weir-io/weir/internal/base/clock"
)

// observed returns what pings and checks have shown of the peers.
func (n *Node) observed() (o core.Observed) {
	overloaded := n.forwarder.Overloaded()
	n.mu.Lock()
	defer n.mu.Unlock()
	cutOff := n.isCutOff()
	o.Leases = make(map[event.Process]bool, len(n.peers))
	for _, p := range n.peers {
		if s, ok := p.Clocks(); ok {
			o.Clocks = append(o.Clocks, s)
		}
		if p.Slow() {
			o.Slow = append(o.Slow, p.Process())
		}
		// A node that is cut off misses healthy peers too, and fewer owners would make an overload worse.
		if cutOff || p.Delayed(overloaded) {
			p.ForgetMisses()
		}
		if p.Failing() {
			o.Failing = append(o.Failing, p.Process())
		}
		if s := p.State(); s.SaysLeased {
			o.Leases[p.Process()] = s.Leased
		}
		if p.State().Answers && !n.cfg.withoutHandIn {
			o.Recalls = append(o.Recalls, p.Process())
		}
	}
	slices.SortFunc(o.Recalls, func(a, b event.Process) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(o.Clocks, func(a, b skew.Sample) int { return cmp.Compare(a.Of.ID, b.Of.ID) })
	return o
}

// isCutOff reports whether this node has no lease, and at least half of all nodes are silent. The caller holds n.mu.
func (n *Node) isCutOff() bool {
	silent := 0
	for _, p := range n.peers {
		if p.Silent() {
			silent++
		}
	}
	return !n.Leased() && 2*silent > len(n.peers)
}

// RoundTrip returns the round trip to the furthest peer, as waits follow it. It is 0 on a fast network.
func (n *Node) RoundTrip() time.Duration { return n.control.RoundTrip() }

// CheckTime returns how much longer than on a fast network a check may take.
func (n *Node) CheckTime() time.Duration { return route.CheckTime(n.RoundTrip()) }

// survey compares the clocks of this node and of the peers that answer it.
func (n *Node) survey() skew.Survey {
	samples := n.observed().Clocks
	return skew.Measure(n.control.Now(), n.cfg.Identity.Process, samples)
}

// Skew returns by how much the clock of a member is ahead of the median of all. known is false if the
// member does not answer.
func (n *Node) Skew(id string) (ahead time.Duration, known bool) { return n.survey().Of(id) }

// Majority returns the time on which more than half of the members agree. ok is false if there is no
// such time, or if this node is alone.
func (n *Node) Majority() (m clock.Majority, ok bool) {
	s := n.survey()
	members := max(len(n.Table().Members), len(s.Members))
	return clock.Majority(s.Median), members > 1 && 2*s.Agreeing > members
}
