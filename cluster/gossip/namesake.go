package gossip

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/base/condition"
)

// Several processes may go by one node's id: a restarted node and its predecessor, which gossip
// finds dead only after a second or two; two nodes that were given one id; two that run on copies
// of one data directory. A process takes the place of an earlier one only when that answers no
// more, and of two that live, the later one ends.

const (
	namesakePing = 200 * time.Millisecond // between two questions whether the processes of one node live
	deadAfter    = 2                      // questions without an answer
	goesAfter    = 5                      // answers of the other process, until this one ends
)

// Conflict returns why this process must end, nil if it need not: another live node has its id.
func (g *Gossip) Conflict() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.clash
}

// comes orders the processes of one node by their right to its id: those that belong to a cluster
// come first, then the earlier ones.
func comes(a, b *nodeinfo.Info) int {
	if in, also := a.ClusterID != "", b.ClusterID != ""; in != also {
		if in {
			return -1
		}
		return 1
	}
	return cmp.Compare(a.Boot, b.Boot)
}

// holder returns the process that counts for a node: the first that answers, else the newest. It
// returns false if there is none.
func holder(processes []heard) (heard, bool) {
	if len(processes) == 0 {
		return heard{}, false
	}
	slices.SortFunc(processes, func(a, b heard) int { return comes(&a.Info, &b.Info) })
	newest := processes[0]
	for _, p := range processes {
		if p.missed < deadAfter {
			return p, true
		}
		if p.Boot > newest.Boot {
			newest = p
		}
	}
	return newest, true
}

// processesLocked returns the live processes of a node, without this one. g.mu is held.
func (g *Gossip) processesLocked(id string) (all []heard) {
	for _, h := range g.visibleLocked() {
		if h.ID == id {
			all = append(all, h)
		}
	}
	return all
}

// watchNames asks the processes of nodes that have several whether they live.
func (g *Gossip) watchNames() {
	tick := time.NewTicker(namesakePing)
	defer tick.Stop()
	for {
		several := g.contested()
		for _, h := range several {
			addr, err := net.ResolveUDPAddr("udp", h.addr)
			if err != nil {
				continue
			}
			_, err = g.list.Ping(nodeinfo.Name(h.Process()), addr) // others there do not answer to that name
			g.answered(h, err == nil)
		}
		if len(several) == 0 {
			select {
			case <-g.ctx.Done():
				return
			case <-g.suspect:
			}
			continue
		}
		select {
		case <-g.ctx.Done():
			return
		case <-g.suspect:
		case <-tick.C:
		}
	}
}

// contested returns the processes of nodes that have several. Without another one of this node
// there is no conflict.
func (g *Gossip) contested() (several []heard) {
	g.mu.Lock()
	defer g.mu.Unlock()
	count := map[string]int{g.self.ID: 1}
	for _, h := range g.seen {
		count[h.ID]++
	}
	for _, h := range g.seen {
		if count[h.ID] > 1 {
			several = append(several, h)
		}
	}
	if len(g.processesLocked(g.self.ID)) == 0 {
		g.clash, g.answers = nil, 0
	}
	return several
}

// answered notes whether a process lives. If it has this node's id, and comes before this process,
// this one must end.
func (g *Gossip) answered(h heard, lives bool) {
	g.mu.Lock()
	now, ok := g.seen[nodeinfo.Name(h.Process())]
	if !ok {
		g.mu.Unlock()
		return
	}
	was := now.missed
	if now.missed++; lives {
		now.missed = 0
	}
	g.seen[nodeinfo.Name(h.Process())] = now
	var ends error
	if h.ID == g.self.ID && slices.Contains(g.visibleLocked(), now) {
		ends = g.judgeLocked(&h, lives)
	}
	g.mu.Unlock()
	if (was < deadAfter) != (now.missed < deadAfter) {
		g.cfg.Changed()
	}
	if ends != nil {
		g.log.Error("this node stops because of a duplicate node id", "reason", ends, condition.Event)
		g.cfg.Ends(ends)
	}
}

// judgeLocked notes that another process with this node's id lives or not, and returns an error
// once if this process must end. The other one finds that it need not. g.mu is held.
func (g *Gossip) judgeLocked(other *heard, lives bool) error {
	if !lives || comes(&g.self, &other.Info) < 0 {
		return nil
	}
	g.answers++
	g.clash = fmt.Errorf("another node is called %s and responds at %s: give this one another --node-id, or an empty --data-dir if its own was copied", other.ID, other.addr)
	if g.answers != goesAfter {
		return nil
	}
	return g.clash
}
