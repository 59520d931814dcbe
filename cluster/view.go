package cluster

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/cluster/control"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/condition"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// A view is what checks are routed by. It is immutable.
type view struct {
	route.View
	peers []*peer.Peer // those of View.Peers
}

// Table returns the table the node routes by, never nil.
func (n *Node) Table() *ring.Table { return n.view.Load().Table }

// Copies returns what the node knows of copies of partitions.
func (n *Node) Copies() control.Copies { return n.control.Copies() }

// TableApplied makes t the table the node routes by. The log calls it with every
// table in its order, one at a time.
func (n *Node) TableApplied(t *ring.Table) {
	n.cfg.AtRisk()
	was := n.view.Load()
	v := &view{View: route.View{Table: t, Self: ring.None, Named: int16(t.Find(n.cfg.Self.ID))}}
	if v.Named != ring.None && t.Members[v.Named].Boot == n.cfg.Self.Boot {
		v.Self = v.Named
	}
	// From here on the store decides for the rows of this table. A check that was routed by the
	// previous view learns of the change from the store.
	n.control.Apply(t)
	n.mu.Lock()
	n.meetLocked(v)
	n.view.Store(v)
	n.mu.Unlock()
	if v.Named != ring.None {
		n.unlisted.Store(false)
	}
	n.tables.Send()
	if t.MembersEpoch != was.Table.MembersEpoch {
		n.changed()
	}
}

// leadership returns raft's current view of the leader and the voters.
func (n *Node) leadership() core.Leadership {
	l := core.Leadership{Term: n.cfg.Log.Term(), Leader: n.leader(), Leading: n.cfg.Log.Leading()}
	servers, err := n.cfg.Quorum.Servers()
	if err != nil {
		return core.Leadership{} // raft is down
	}
	for _, s := range servers {
		if s.Voter {
			l.Voters = append(l.Voters, s.ID)
		}
	}
	return l
}

// answering returns the processes that answer pings, sorted.
func (n *Node) answering() []event.Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	var alive []event.Process
	for _, p := range n.peers {
		if p.State().Answers {
			alive = append(alive, p.Process())
		}
	}
	slices.SortFunc(alive, func(a, b event.Process) int { return strings.Compare(a.ID, b.ID) })
	return alive
}

// followGossip keeps a peer for each node that gossip knows, until ctx ends.
func (n *Node) followGossip(ctx context.Context) {
	for {
		news := n.changes.Next()
		n.mu.Lock()
		v := *n.view.Load()
		n.meetLocked(&v)
		n.view.Store(&v)
		n.mu.Unlock()
		select {
		case <-news:
		case <-ctx.Done():
			return
		}
	}
}

// meetLocked makes the peers of this node those that the table lists or gossip hears, and
// fills in v.peers. If the two differ on a node, gossip counts, unless the table lists a
// newer process of it that is up. A node that is closed has none. mu is held.
func (n *Node) meetLocked(v *view) {
	v.peers, v.Peers = make([]*peer.Peer, len(v.Table.Members)), make([]route.Peer, len(v.Table.Members))
	if n.closed {
		return
	}
	wanted := map[string]ring.Member{}
	for _, m := range v.Table.Members {
		wanted[m.ID] = m
	}
	if g := n.gossip.Load(); g != nil {
		for _, m := range g.Alive() {
			// A newer process has a lower boot if its data was lost and its clock was set back.
			if known, ok := wanted[m.ID]; !ok || m.Boot >= known.Boot || known.State != ring.Up {
				wanted[m.ID] = m.Member
			}
		}
	}
	delete(wanted, n.cfg.Self.ID)
	peers := maps.Clone(n.peers)
	for id, p := range peers {
		if m, ok := wanted[id]; !ok || m.Boot != p.Process().Boot || m.PeerAddr != p.Addr() {
			delete(peers, id)
			n.wg.Go(p.Close)
		}
	}
	for id, m := range wanted {
		if peers[id] == nil && m.PeerAddr != "" {
			p, err := n.newPeer(m)
			if err != nil {
				n.log.Warn("peer cannot be dialled", "peer", id, "err", err, condition.Repeats, condition.Alert("PeerUnreachable"))
				continue
			}
			peers[id] = p
		}
	}
	n.peers = peers
	targets := make([]control.Target, 0, len(wanted))
	for id, m := range wanted {
		t := control.Target{Process: event.Process{ID: id, Boot: m.Boot}, Addr: m.PeerAddr}
		if p := peers[id]; p != nil {
			t.Outages = p.State().Outages
		}
		targets = append(targets, t)
	}
	n.control.SetPeers(targets, n.cfg.Identity.Dial)
	for i, m := range v.Table.Members {
		if p := peers[m.ID]; p != nil {
			v.peers[i], v.Peers[i] = p, p
		}
	}
}

// newPeer begins to talk to another node.
func (n *Node) newPeer(m ring.Member) (*peer.Peer, error) {
	return peer.Start(peer.Config{
		Process: event.Process{ID: m.ID, Boot: m.Boot}, Addr: m.PeerAddr, Began: n.began, Now: n.control.Now,
		Self: n.cfg.Identity, Ping: n.ping, Changed: n.changed, Sent: n.metrics.frameSent, Logger: n.log.With("peer", m.ID),
	})
}

func (n *Node) nodeBoot() *weirv1.NodeBoot {
	return &weirv1.NodeBoot{NodeId: n.cfg.Self.ID, Boot: uint64(n.cfg.Self.Boot)}
}

func (n *Node) ping() *weirv1.PingRequest {
	return &weirv1.PingRequest{Sender: n.nodeBoot(), Epoch: uint64(n.Table().Epoch), WallNanos: n.control.Now().Wall}
}

// alive returns the nodes that gossip hears, this one included.
func (n *Node) alive() []nodeinfo.Info {
	if g := n.gossip.Load(); g != nil {
		return g.Alive()
	}
	return nil
}

// peerState returns what this node knows of a process of another.
func (n *Node) peerState(process event.Process) peer.State {
	if p := n.peer(process.ID); p != nil && p.Process() == process {
		return p.State()
	}
	return peer.State{}
}

// peer returns the peer of an id, nil if none is known.
func (n *Node) peer(id string) *peer.Peer {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.peers[id]
}

// PeerAddr returns the newest known address that peers and raft dial for a node, empty if neither
// gossip nor the table knows it.
func (n *Node) PeerAddr(id string) string {
	if g := n.gossip.Load(); g != nil {
		if m, ok := g.Find(id); ok {
			return m.PeerAddr
		}
	}
	t := n.Table()
	if place := t.Find(id); place >= 0 {
		return t.Members[place].PeerAddr
	}
	return ""
}

// InSync reports whether this node has its lease, and its replicas are less than half a second behind.
func (n *Node) InSync() bool {
	_, lag := n.control.Replicas()
	return n.control.Tenure() != 0 && lag < time.Second/2
}
