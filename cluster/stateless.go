package cluster

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/membership/stateless"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// mergeTopic carries the order to start over to the members of a cluster that has lost a merge.
var mergeTopic = fanout.NewTopic[*weirv1.Merge, *emptypb.Empty]("stateless.merge")

// mergeTimeout bounds the delivery of that order. Members that miss it lose their leader, or meet the other cluster too.
const mergeTimeout = time.Second

// runStateless steps a [stateless.Machine] and carries out its effects, until the node must start over or ctx ends.
func (n *Node) runStateless(ctx context.Context) {
	g, began := n.gossip.Load(), time.Now()
	machine := stateless.New(stateless.Config{
		Self:     stateless.Boot{ID: n.cfg.Self.ID, Number: uint64(n.cfg.Self.Boot)},
		HasSeeds: len(n.seeds()) > 0, Previous: n.cfg.Stateless.Previous,
	})
	tick := time.NewTicker(stateless.StepEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		news := n.changes.Next()
		e := machine.Step(time.Since(began), n.statelessView())
		n.setAlone(e.Alone)
		n.recentPeers.update(n.alive())
		switch {
		case e.Restart != nil:
			n.startOver(ctx, *e.Restart)
			return
		case e.Join != nil:
			n.log.Info("joining a stateless cluster", "cluster", e.Join.Cluster, "via", e.Join.Addr)
			g.SetStatus(e.Status, e.Join.Addr)
			n.founder.cfg.Expect, n.founder.cfg.Awaits = 0, e.Join.Cluster
			n.wg.Go(func() { n.founder.run(ctx) })
		case e.Found:
			g.SetStatus(e.Status, "")
			n.founder.cfg.Expect, n.founder.cfg.Joins = 1, false
			n.wg.Go(func() { n.founder.run(ctx) })
		default:
			g.SetStatus(e.Status, "")
			if e.Waits != "" {
				n.founder.setWaits(e.Waits)
			}
		}
		select {
		case <-ctx.Done():
		case <-news:
		case <-tick.C:
		}
	}
}

// setAlone records [stateless.Effects.Alone], and logs when that state begins.
func (n *Node) setAlone(cause error) {
	wasAlone := n.isAlone.Swap(cause != nil)
	if cause != nil && !wasAlone {
		n.log.Warn("this node is alone, because its seeds fail: each such node admits the whole limit",
			"join", n.cfg.Join, "err", cause, condition.While(n.isAlone.Load), condition.Alert("NodeAlone"))
	}
}

// seeds returns Config.Join, and the address that a merge has named.
func (n *Node) seeds() []string {
	if s := n.cfg.Stateless; s != nil && s.Previous.Join != "" {
		return append(slices.Clone(n.cfg.Join), s.Previous.Join)
	}
	return n.cfg.Join
}

func (n *Node) statelessView() stateless.View {
	v := stateless.View{
		Date: n.clock.Now(), Survey: n.gossip.Load().TakeSurvey(), Cluster: n.cfg.Founder.ClusterID(),
		HasLeader: n.leader() != "", Serves: n.cfg.Stateless.Serves(),
	}
	alive := n.alive()
	v.HearsLeader = slices.ContainsFunc(alive, func(other nodeinfo.Info) bool {
		return other.HasLeader && other.ID != n.cfg.Self.ID
	})
	v.HasLowestID = !slices.ContainsFunc(alive, func(other nodeinfo.Info) bool { return other.ID < n.cfg.Self.ID })
	v.HasPeers = slices.ContainsFunc(alive, func(other nodeinfo.Info) bool { return other.ID != n.cfg.Self.ID })
	for _, m := range n.Table().Members {
		if m.State == ring.Up {
			v.Members++
		}
	}
	return v
}

// startOver ends this boot. After a merge it ends those of the other members too.
func (n *Node) startOver(ctx context.Context, why stateless.Restart) {
	if why.Reason == stateless.Merge {
		send, cancel := context.WithTimeout(ctx, mergeTimeout)
		defer cancel()
		n.sendsMerge.Store(true)
		_, _ = mergeTopic.Gather(send, fanout.NewAsker(n, n.log), &weirv1.Merge{ClusterId: why.Cluster, Join: why.Join}) // see mergeTimeout
	}
	n.cfg.Stateless.StartOver(why)
}

// merged handles the order of a member that has met a better cluster. The node that sends it starts over afterwards.
func (n *Node) merged(_ context.Context, order *weirv1.Merge) (*emptypb.Empty, error) {
	if order.GetClusterId() == n.cfg.Founder.ClusterID() && !n.sendsMerge.Load() {
		n.cfg.Stateless.StartOver(stateless.Restart{Reason: stateless.Merge, Cluster: order.GetClusterId(), Join: order.GetJoin()})
	}
	return &emptypb.Empty{}, nil
}
