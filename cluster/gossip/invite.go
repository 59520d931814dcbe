package gossip

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/ring"
)

// A cluster dials the addresses of its lost members, which a node of another cluster may have by now. So a fresh node lets
// the nodes of a cluster into its list only if it has invited that cluster. See ADR 0080.

const (
	// seededFor is how long a cluster counts as that of a seed after the seed has last named it.
	seededFor = 3 * rejoinEvery
	// callerFor is how long a refused cluster counts as dialling. Its calls come at random, about one in 5 s.
	callerFor = 2 * time.Minute
	// maxClusters bounds the invited clusters, and the refused ones.
	maxClusters = 64
	// digestBytes is the size of an address in [nodeinfo.Info.Missing], and maxMissing the most addresses there.
	digestBytes = 6
	maxMissing  = 32
)

var errUninvited = errors.New("no seed of this node leads to its cluster")

// invitations is what a fresh node knows of the clusters around it. Gossip.mu guards it.
type invitations struct {
	// invited has when a seed last named each cluster. The time is zero for one that was invited for another reason.
	invited map[string]time.Time
	// refused has when each other cluster last dialled.
	refused map[string]time.Time
	// awaited is the cluster that a seed waits for, or "".
	awaited string
	// downSeeds has the seeds that did not answer when they were last asked.
	downSeeds map[string]bool
	// doubted is the last uninvited cluster that a node in this one's list has joined or founded, and doubtedAt when.
	doubted   string
	doubtedAt time.Time
	// seedless is set if the node has no seed but itself.
	seedless bool
	// founders has the lists of founders that nodes have told before they had a cluster, by gossip address.
	founders map[string]uint64
}

// clusterOf returns the id of the cluster that a node belongs to or waits for. A recovery does not change it.
func clusterOf(n *nodeinfo.Info) string {
	id, _ := lineage.Split(cmp.Or(n.ClusterID, n.Awaits))
	return id
}

// record stores a time for a cluster, unless there are too many.
func record(times map[string]time.Time, cluster string, at time.Time) {
	if _, known := times[cluster]; known || len(times) < maxClusters {
		times[cluster] = at
	}
}

// choosingLocked reports whether this process began without a log, and has no cluster yet.
func (g *Gossip) choosingLocked() bool { return g.cfg.Self.Fresh && g.self.ClusterID == "" }

func (g *Gossip) choosing() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.choosingLocked()
}

// admitLocked reports whether a node at a gossip address may enter this node's list, and records what it shows of its cluster.
// listed says that this very process is in the list already.
func (g *Gossip) admitLocked(n *nodeinfo.Info, addr string, listed bool) bool {
	if !g.choosingLocked() {
		return true
	}
	cluster := clusterOf(n)
	if cluster == "" {
		if n.Founders != 0 && len(g.founders) < maxNodes {
			g.founders[addr] = n.Founders
		}
		return true
	}
	if _, invited := g.invited[cluster]; invited {
		return true
	}
	// A founder that has restarted no longer tells the list.
	cofounder := g.self.Founders != 0 && (n.Founders == g.self.Founders || g.founders[addr] == g.self.Founders)
	isSeed := g.isOtherSeedLocked(addr) && (listed || g.isDownLocked(addr)) // else another process may have the address by now
	if g.seedless || cofounder || isSeed || g.missesSeedLocked(n) {
		record(g.invited, cluster, time.Time{})
		return true
	}
	if _, known := g.refused[cluster]; !known {
		g.log.Debug("gossip ignores a cluster until a seed leads to it", "cluster", cluster, "gossip_addr", addr)
	}
	record(g.refused, cluster, time.Now())
	if listed {
		g.doubted, g.doubtedAt = cluster, time.Now()
	}
	return false
}

// inDoubt reports whether the seeds may be about to name a cluster that was just refused. Otherwise the nodes that were not
// needed to found it could found a second one.
func (g *Gossip) inDoubt() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, invited := g.invited[g.doubted]
	return !invited && time.Since(g.doubtedAt) < rejoinEvery
}

// admitSeedsLocked invites a cluster whose list has a seed that has not left. memberlist lists a dead node for 30 s. That
// is the only sign which a cluster of v0.7.0 gives of a seed that is down.
func (g *Gossip) admitSeedsLocked(list []*memberlist.Node) {
	for _, n := range list {
		told, err := nodeinfo.Decode(n.Meta)
		if err == nil && !told.Stateless && n.State != memberlist.StateLeft && g.isOtherSeedLocked(n.Address()) {
			g.admitLocked(&told, n.Address(), false)
		}
	}
}

func (g *Gossip) isOtherSeedLocked(addr string) bool { return g.seeds[addr] && !g.isOwn(addr) }

// isDownLocked reports whether a seed did not answer when it was last asked, and has not shown up since.
func (g *Gossip) isDownLocked(seed string) bool {
	return g.downSeeds[seed] && !g.seesAddrLocked(seed)
}

// isOwn reports whether an address leads to this node. The name localhost may also stand for ::1.
func (g *Gossip) isOwn(addr string) bool {
	to, err := netip.ParseAddrPort(addr)
	if err != nil || int(to.Port()) != g.net.port() {
		return false
	}
	bindsAll := g.net.listener.Addr().(*net.TCPAddr).IP.IsUnspecified()
	return addr == g.own || addr == g.Addr() || to.Addr() == netip.IPv6Loopback() || (bindsAll && to.Addr().IsLoopback())
}

func digest(addr string) string {
	sum := sha256.Sum256([]byte(addr))
	return string(sum[:digestBytes])
}

// missesSeedLocked reports whether the cluster of a node has another seed of this one as a member that is down. If a fresh
// node answers there, it may be the first of a new cluster. It then counts only if this node has a member's address too.
func (g *Gossip) missesSeedLocked(n *nodeinfo.Info) bool {
	missesSelf := strings.Contains(n.Missing, digest(g.own))
	for seed := range g.seeds {
		if !g.isOwn(seed) && (g.isDownLocked(seed) || missesSelf) && strings.Contains(n.Missing, digest(seed)) {
			return true
		}
	}
	return false
}

// TellMissing publishes the gossip addresses of those members of a table that are down. A fresh node whose seeds are down
// recognises its cluster by them.
func (g *Gossip) TellMissing(t *ring.Table) {
	var missing []string
	g.mu.Lock()
	for _, m := range t.Members {
		k := g.known[m.ID]
		down := m.State == ring.Silent || (m.State == ring.Up && !k.lost.IsZero()) // without a leader, it stays up
		if down && k.memberAddr != "" && len(missing) < maxMissing {
			missing = append(missing, digest(k.memberAddr))
		}
	}
	g.mu.Unlock()
	g.Update(func(self *nodeinfo.Info) { self.Missing = strings.Join(missing, "") })
}

// Clusters returns what a fresh node knows beyond [Gossip.Alive]: the name of the cluster that one of its seeds waits for, and
// the sorted ids of the clusters that dial it although no seed leads to them.
func (g *Gossip) Clusters() (awaited string, uninvited []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.refused, func(cluster string, at time.Time) bool {
		_, invited := g.invited[cluster]
		return invited || time.Since(at) > callerFor
	})
	return g.awaited, slices.Sorted(maps.Keys(g.refused))
}

// askSeed invites the cluster of the node that answers at a seed's address. That node may advertise another address. Its
// list then shows its cluster, since it has no nodes of others.
//
// It returns the address of a listed node to join, or "" if there is none. A second connection to a virtual address could
// end at another node, or at this one. It also returns what that node tells of itself.
func (g *Gossip) askSeed(addr string) (direct string, node nodeinfo.Info, err error) {
	nodes, err := g.readList(addr)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.downSeeds[addr] = err != nil
	if err != nil {
		return "", node, fmt.Errorf("ask the seed %s: %w", addr, err)
	}
	if seed := nodes[addr]; clusterOf(&seed) != "" {
		nodes = map[string]nodeinfo.Info{addr: seed}
	}
	hasMembers := slices.ContainsFunc(slices.Collect(maps.Values(nodes)), func(n nodeinfo.Info) bool { return n.ClusterID != "" })
	for at, n := range nodes { // in random order, so another node is tried next time
		if at != g.own && direct != addr && (at == addr || n.ClusterID != "" || !hasMembers) {
			direct = at
		}
		if n.ClusterID != "" || (n.Awaits != "" && !hasMembers) {
			record(g.invited, clusterOf(&n), time.Now())
			g.awaited = cmp.Or(n.Awaits, g.awaited)
		}
	}
	return direct, nodes[direct], nil
}

// readList returns the live nodes that the node at an address knows, by their gossip addresses. It makes memberlist's push
// and pull with an empty list, because the library does not tell from whom a list has come.
func (g *Gossip) readList(addr string) (map[string]nodeinfo.Info, error) {
	conn, err := g.net.DialTimeout(addr, gossipTCP)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // the response has been read
	var head struct{ Nodes int }
	request := bytes.NewBuffer([]byte{pushPullMessage})
	err = errors.Join(conn.SetDeadline(time.Now().Add(gossipTCP)), codec.NewEncoder(request, &codec.MsgpackHandle{}).Encode(&head))
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(request.Bytes()); err != nil {
		return nil, err
	}
	in := bufio.NewReader(conn) // a stream bounds the bytes and the nodes
	if kind, err := in.ReadByte(); err != nil || kind != pushPullMessage {
		return nil, cmp.Or(err, errors.New("it sends no list of nodes"))
	}
	decoder := codec.NewDecoder(in, &codec.MsgpackHandle{})
	if err := decoder.Decode(&head); err != nil {
		return nil, err
	}
	nodes := map[string]nodeinfo.Info{}
	for range head.Nodes {
		var n struct {
			Name       string
			Addr, Meta []byte
			Port       int
			State      memberlist.NodeStateType
		}
		if err := decoder.Decode(&n); err != nil {
			return nil, err
		}
		process, errName := nodeinfo.ParseName(n.Name)
		told, errMeta := nodeinfo.Decode(n.Meta)
		if told.Stateless {
			g.warnOfOtherMode(addr)
			return nil, errOtherMode
		}
		if errName == nil && errMeta == nil && n.State == memberlist.StateAlive {
			told.ID, told.Boot = process.ID, process.Boot
			nodes[net.JoinHostPort(net.IP(n.Addr).String(), strconv.Itoa(n.Port))] = told
		}
	}
	return nodes, nil
}
