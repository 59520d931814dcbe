package gossip

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/membership/lineage"
)

// A delegate is a Gossip as memberlist calls it: under the library's lock, so it only
// copies, and never calls the library back.
type delegate Gossip

var (
	_ memberlist.Delegate      = (*delegate)(nil)
	_ memberlist.EventDelegate = (*delegate)(nil)
	_ memberlist.AliveDelegate = (*delegate)(nil)
	_ memberlist.MergeDelegate = (*delegate)(nil)
)

// errForeign is returned for nodes of other clusters.
var errForeign = errors.New("it belongs to another cluster")

// errFormer is returned for nodes that this node's cluster had before it was recovered.
var errFormer = errors.New("it is a former member: the cluster was recovered without it")

// NodeMeta returns what is published of this node.
func (e *delegate) NodeMeta(int) []byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.meta)
}

// foreignLocked reports whether a node belongs to another cluster than this one. g.mu is held.
func (g *Gossip) foreignLocked(n *nodeinfo.Info) bool {
	return g.self.ClusterID != "" && n.ClusterID != "" && n.ClusterID != g.self.ClusterID
}

// NotifyAlive refuses nodes of other clusters. A fresh node refuses those of the clusters that it has not invited.
func (e *delegate) NotifyAlive(n *memberlist.Node) error {
	done, ok := (*Gossip)(e).begin()
	if !ok {
		return nil
	}
	defer done()
	told, err := nodeinfo.Decode(n.Meta)
	if n.Name != e.name && (told.Stateless || e.cfg.Self.Stateless) {
		return (*Gossip)(e).admitStateless(&told, n.Address())
	}
	if err != nil || n.Name == e.name {
		return nil //nolint:nilerr // hear logs what cannot be read
	}
	e.mu.Lock()
	foreign := (*Gossip)(e).foreignLocked(&told)
	known, seen := e.seen[n.Name]
	seen = seen && known.addr == n.Address() // else a node of this cluster has the same name
	admitted := (*Gossip)(e).admitLocked(&told, n.Address(), seen)
	if (foreign || !admitted) && seen {
		delete(e.seen, n.Name) // it had no cluster before
	}
	e.mu.Unlock()
	if admitted && !foreign {
		return nil
	}
	if seen {
		e.cfg.Changed()
	}
	if !foreign {
		return errUninvited
	}
	e.cfg.Met(told.ClusterID)
	return errForeign
}

// NotifyMerge refuses a list that has nodes of other clusters only.
func (e *delegate) NotifyMerge(nodes []*memberlist.Node) error {
	done, ok := (*Gossip)(e).begin()
	if !ok {
		return nil
	}
	defer done()
	if e.cfg.Self.Stateless { // NotifyAlive refuses each node of another cluster
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	(*Gossip)(e).admitSeedsLocked(nodes)
	var foreign *memberlist.Node
	var cluster string
	for _, n := range nodes {
		told, err := nodeinfo.Decode(n.Meta)
		if err != nil || n.State != memberlist.StateAlive || told.Stateless {
			continue
		}
		if !(*Gossip)(e).foreignLocked(&told) {
			return nil
		}
		foreign, cluster = n, told.ClusterID
	}
	if foreign == nil {
		return nil
	}
	e.cfg.Met(cluster)
	if lineage.Supersedes(e.self.ClusterID, cluster) { // no sign of wrong seeds or a wrong directory
		e.foreign.Warn("former member refused: start it with an empty --data-dir", "cluster", cluster, "addr", foreign.Address(),
			condition.Every(time.Minute))
		return errFormer
	}
	e.foreignErr = fmt.Errorf("this node belongs to cluster %s, and the nodes that it meets to cluster %s, as %s does: check --join, or give this node its own --data-dir", e.self.ClusterID, cluster, foreign.Address())
	e.met = time.Now()
	e.foreign.Warn("nodes of another cluster refused", "cluster", cluster, "addr", foreign.Address(), "own_cluster", e.self.ClusterID,
		condition.Every(time.Minute))
	return errForeign
}

// Stranded returns an error if this node has lately met nodes of another cluster, and none of its
// own.
func (g *Gossip) Stranded() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, h := range g.seen {
		if h.ClusterID == g.self.ClusterID {
			return nil
		}
	}
	if g.foreignErr == nil || time.Since(g.met) > foreignMemory {
		return nil
	}
	return g.foreignErr
}

// NotifyJoin records a node as alive.
func (e *delegate) NotifyJoin(n *memberlist.Node) { e.hear(n) }

// NotifyUpdate records a node's new metadata.
func (e *delegate) NotifyUpdate(n *memberlist.Node) { e.hear(n) }

func (e *delegate) hear(n *memberlist.Node) {
	done, ok := (*Gossip)(e).begin()
	if !ok {
		return
	}
	defer done()
	if n.Name == e.name {
		return
	}
	process, err := nodeinfo.ParseName(n.Name)
	var h heard
	if err == nil {
		h.Info, err = nodeinfo.Decode(n.Meta)
	}
	if err != nil {
		e.log.Warn("gossip reports a member that is not a weir node", "name", strconv.QuoteToASCII(n.Name), "addr", n.Address(), "err", err,
			condition.Until(n.Name))
		return
	}
	h.ID, h.Boot, h.addr = process.ID, process.Boot, n.Address()
	e.mu.Lock()
	if (*Gossip)(e).foreignLocked(&h.Info) {
		e.mu.Unlock()
		return
	}
	old, known := e.seen[n.Name]
	h.missed = old.missed
	e.seen[n.Name] = h
	last := lastKnown{addr: h.addr, memberAddr: e.known[h.ID].memberAddr}
	if h.ClusterID != "" {
		last.memberAddr = h.addr
	}
	e.known[h.ID] = last
	several := h.ID == e.self.ID
	for name, other := range e.seen {
		several = several || other.ID == h.ID && name != n.Name
	}
	e.mu.Unlock()
	if !known {
		e.log.Debug("gossip found a node", "peer", h.ID, "boot", h.Boot, "gossip_addr", h.addr, "cluster", h.ClusterID)
	}
	if several {
		broadcast.Notify(e.suspect)
	}
	e.cfg.Changed()
}

// NotifyLeave records that a node has died or left.
func (e *delegate) NotifyLeave(n *memberlist.Node) {
	done, ok := (*Gossip)(e).begin()
	if !ok {
		return
	}
	defer done()
	condition.End(e.log, n.Name)
	e.mu.Lock()
	h, known := e.seen[n.Name]
	delete(e.seen, n.Name)
	if known {
		(*Gossip)(e).loseLocked(h)
	}
	e.mu.Unlock()
	if !known {
		return
	}
	e.log.Debug("gossip lost a node", "peer", h.ID, "boot", h.Boot, "gossip_addr", h.addr)
	broadcast.Notify(e.alone)
	e.cfg.Changed()
}

// NotifyMsg drops a message: weir sends none.
func (e *delegate) NotifyMsg([]byte) {}

// GetBroadcasts returns nil: weir broadcasts no messages of its own.
func (e *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState returns nil: weir adds no state to memberlist's push and pull.
func (e *delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState ignores the remote state.
func (e *delegate) MergeRemoteState([]byte, bool) {}

// A libraryLog passes on what memberlist logs, for debugging: that a peer does not answer is an
// error to it and expected in a cluster. Only its finding that UDP is blocked is a warning.
type libraryLog struct{ gossip *Gossip }

var _ io.Writer = libraryLog{}

// Write takes one line of the library's.
func (l libraryLog) Write(line []byte) (int, error) {
	if done, ok := l.gossip.begin(); ok {
		defer done()
		text := strings.TrimSpace(string(line))
		l.gossip.log.Debug("memberlist", "line", text)
		_, rest, found := strings.Cut(text, "Was able to connect to ")
		if !found {
			return len(line), nil
		}
		isolated := l.gossip.lostProbes.Allow()
		if !isolated {
			name, _, _ := strings.Cut(rest, " ")
			l.gossip.repeated.Warn("gossip reaches a node over TCP, but not over UDP: open the gossip port for both",
				"process", name, condition.Every(probeEvery))
		}
	}
	return len(line), nil
}
