package cluster

import (
	"maps"
	"sync"
	"time"

	"github.com/weir-io/weir/cluster/nodeinfo"
)

// recentTime is how long a node counts as a survivor after gossip has last shown it. The survivors of a cluster without a
// leader do not start over at the same moment.
const recentTime = 3 * time.Second

// recentPeers remembers the nodes that were alive within recentTime.
type recentPeers struct {
	mu      sync.Mutex
	aliveAt map[string]time.Time // guarded by mu
}

func (r *recentPeers) update(alive []nodeinfo.Info) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.aliveAt == nil {
		r.aliveAt = map[string]time.Time{}
	}
	now := time.Now()
	for i := range alive {
		r.aliveAt[alive[i].ID] = now
	}
	maps.DeleteFunc(r.aliveAt, func(_ string, at time.Time) bool { return now.Sub(at) > recentTime })
}

// IsSurvivor reports whether another node was alive shortly before this stateless node started over.
func (n *Node) IsSurvivor(id string) bool {
	n.recentPeers.mu.Lock()
	defer n.recentPeers.mu.Unlock()
	_, found := n.recentPeers.aliveAt[id]
	return found && id != n.cfg.Self.ID
}
