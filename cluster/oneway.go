package cluster

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// probeAfter is how long a process must be heard without responding before it is dialled to find the cause. It is also
	// the timeout of that call.
	probeAfter = 5 * time.Second
	// forgetAfter is how long a process is remembered after it was last heard.
	forgetAfter = 20 * time.Second
	maxOneWay   = 64
)

// A oneWayPeer is a process that this node hears of, and that does not respond to pings. It is heard by gossip, in the
// response of a seed, or by its request to join.
type oneWayPeer struct {
	addr string
	// first and last are the times at which it was heard.
	first, last time.Time
	reported    bool
}

// oneWayPeers is a node's list of them. It is safe for concurrent use.
type oneWayPeers struct {
	mu  sync.Mutex
	all map[event.Process]oneWayPeer // guarded by mu
}

// hear records a sign of life.
func (ps *oneWayPeers) hear(p event.Process, addr string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	heard, known := ps.all[p]
	if !known {
		heard = oneWayPeer{addr: addr, first: time.Now()}
	}
	heard.last = time.Now()
	if known || len(ps.all) < maxOneWay {
		ps.all[p] = heard
	}
}

func (ps *oneWayPeers) has(p event.Process) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	_, known := ps.all[p]
	return known
}

// overdue forgets the processes that are gone, and those whose node responds. It returns the addresses of those that have
// been heard for probeAfter, each once.
func (ps *oneWayPeers) overdue(responds func(id string) bool) map[event.Process]string {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	maps.DeleteFunc(ps.all, func(p event.Process, heard oneWayPeer) bool {
		return responds(p.ID) || time.Since(heard.last) > forgetAfter
	})
	due := map[event.Process]string{}
	for p, heard := range ps.all {
		if !heard.reported && heard.last.Sub(heard.first) >= probeAfter {
			heard.reported = true
			ps.all[p], due[p] = heard, heard.addr
		}
	}
	return due
}

// watchOneWayPeers logs the nodes that this node hears and cannot dial, until ctx ends.
func (n *Node) watchOneWayPeers(ctx context.Context) {
	responds := func(id string) bool {
		p := n.peer(id)
		return p != nil && p.State().Answers
	}
	await.Loop(ctx, clock.Beat, lookEvery, func() {
		for _, other := range n.alive() {
			if other.ID != n.cfg.Self.ID && !responds(other.ID) {
				n.oneWay.hear(other.Process(), other.PeerAddr)
			}
		}
		var probes sync.WaitGroup
		defer probes.Wait()
		for p, addr := range n.oneWay.overdue(responds) {
			probes.Go(func() {
				err := n.pingAt(ctx, p, addr)
				if err == nil || ctx.Err() != nil {
					return
				}
				lasts := func() bool { return n.oneWay.has(p) }
				if known := n.peer(p.ID); known != nil && known.Mismatch() != nil {
					n.log.Warn("peer runs an incompatible release", "peer", p.ID, "addr", addr, "reason", known.Mismatch(),
						condition.While(lasts), condition.Alert("PeerUnreachable"))
					return
				}
				n.log.Warn(condition.CannotDial, "peer", p.ID, "addr", addr, "err", err,
					condition.While(lasts), condition.Alert("PeerUnreachable"))
			})
		}
	})
}

// pingAt pings a process over a connection of its own. There may be no peer for it, since gossip cannot reach it either.
func (n *Node) pingAt(ctx context.Context, p event.Process, addr string) error {
	conn, err := n.cfg.Identity.Dial(p, addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // the call is over
	ctx, cancel := context.WithTimeout(ctx, probeAfter)
	defer cancel()
	_, err = weirv1.NewPeerClient(conn).Ping(ctx, n.ping())
	return err
}
