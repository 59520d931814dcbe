package node

import (
	"context"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/trouble"
	"github.com/weir-io/weir/internal/subsystem"
)

const (
	// mostCopies is the size above which a cluster of embedded nodes gets a warning. Each node talks to all others.
	mostCopies = 64
	// countCopiesEvery is how often a node compares its cluster with that size.
	countCopiesEvery = 10 * time.Second
)

// serveInProcess lets the client of Config.InProcess reach this instance, and warns while its cluster is too large.
func (n *instance) serveInProcess(ctx context.Context) {
	if n.cfg.InProcess == nil {
		return
	}
	if n.cfg.hasGossipKeys() && n.cfg.PeerAddr == netstack.Unbound {
		n.log.Warn("this node has a secret for a cluster but no seeds, so it counts alone: give it addresses to join", trouble.UntilRestart)
	}
	listener := n.cfg.InProcess.Link.Attach(n.grpc.CheckInProcess)
	n.wg.Go(func() { n.served(n.grpc.Serve(listener)) })
	n.wg.Go(func() { n.warnOfSize(ctx) })
}

func (n *instance) warnOfSize(ctx context.Context) {
	copies := func() int { return len(n.member.Cluster.Table().Members) }
	isTooLarge := func() bool { return copies() > mostCopies }
	warned := false
	subsystem.Every(ctx, countCopiesEvery, func() {
		isNew := isTooLarge() && !warned
		warned = isTooLarge()
		if isNew {
			n.log.Warn("the cluster has too many embedded nodes, and each talks to all others: run a separate cluster with weir serve",
				"nodes", copies(), "most", mostCopies, trouble.While(isTooLarge))
		}
	})
}
