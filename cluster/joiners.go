package cluster

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/weir-io/weir/clock"
	"github.com/weir-io/weir/cluster/core/event"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/trouble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	joinerPatience = 5 * time.Second  // for which a node tries to join before the leader looks for the cause
	joinerMemory   = 20 * time.Second // after its last sign of life
	maxJoiners     = 64
)

// A joiner is a process that reaches the leader, and has not answered the leader yet.
type joiner struct {
	addr        string
	first, last time.Time // its signs of life
	reported    bool
}

// joiners is the leader's list of them. It is safe for concurrent use.
type joiners struct {
	mu  sync.Mutex
	all map[event.Process]joiner // guarded by mu
}

// hear records a sign of life.
func (js *joiners) hear(p event.Process, addr string) {
	js.mu.Lock()
	defer js.mu.Unlock()
	j, known := js.all[p]
	if !known {
		j = joiner{addr: addr, first: time.Now()}
	}
	j.last = time.Now()
	if known || len(js.all) < maxJoiners {
		js.all[p] = j
	}
}

func (js *joiners) has(p event.Process) bool {
	js.mu.Lock()
	defer js.mu.Unlock()
	_, known := js.all[p]
	return known
}

// overdue forgets the processes that answer or are gone. It returns the addresses of those that have tried for long, each once.
func (js *joiners) overdue(answers func(event.Process) bool) map[event.Process]string {
	js.mu.Lock()
	defer js.mu.Unlock()
	maps.DeleteFunc(js.all, func(p event.Process, j joiner) bool { return answers(p) || time.Since(j.last) > joinerMemory })
	due := map[event.Process]string{}
	for p, j := range js.all {
		if !j.reported && j.last.Sub(j.first) >= joinerPatience {
			j.reported = true
			js.all[p], due[p] = j, j.addr
		}
	}
	return due
}

// watchJoiners logs the admitted nodes that this node, as the leader, cannot dial, until ctx ends.
func (n *Node) watchJoiners(ctx context.Context) {
	await.Loop(ctx, clock.Beat, lookEvery, func() {
		if n.cfg.Log.Leading() {
			n.hearUnlisted()
		}
		for p, addr := range n.joiners.overdue(func(p event.Process) bool { return n.peerState(p).Answers }) {
			if err := n.pingAt(ctx, p, addr); err != nil && ctx.Err() == nil {
				n.log.Warn("the leader cannot dial a node that it has admitted: check that node's --advertise, and the firewall",
					"peer", p.ID, "addr", addr, "err", err, trouble.While(func() bool { return n.joiners.has(p) }))
			}
		}
	})
}

// hearUnlisted records the processes that have the cluster's log, and so do not ask for admission again.
func (n *Node) hearUnlisted() {
	table := n.Table()
	for _, other := range n.alive() {
		place := table.Find(other.ID)
		listed := place >= 0 && table.Members[place].Boot == other.Boot
		if !listed && other.ID != n.cfg.Self.ID && other.ClusterID == n.cfg.Founder.ClusterID() {
			n.joiners.hear(other.Process(), other.PeerAddr)
		}
	}
}

// pingAt pings a process over a connection of its own. There may be no peer for it, since gossip cannot reach it either.
func (n *Node) pingAt(ctx context.Context, p event.Process, addr string) error {
	conn, err := n.cfg.Identity.Dial(p, addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // the call is over
	ctx, cancel := context.WithTimeout(ctx, joinerPatience)
	defer cancel()
	_, err = weirv1.NewPeerClient(conn).Ping(ctx, n.ping())
	return err
}
