package node

import (
	"context"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/limiter/denial"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/source/follow"
	"github.com/weir-io/weir/node/internal/fallback"
	"github.com/weir-io/weir/node/internal/subsystem"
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
		n.log.Warn("this node has a secret for a cluster but no seeds, so it counts alone: give it addresses to join", condition.UntilRestart)
	}
	listener := n.cfg.InProcess.Link.AttachInto(n.grpc.CheckInto)
	if f := n.fallback(); f != nil {
		f.Attach(fallback.Instance{Active: n.activePolicies, Geography: n.sources.Geography()})
	}
	n.wg.Go(func() { n.served(n.grpc.Serve(listener)) })
	n.wg.Go(func() { n.warnOfSize(ctx) })
}

// openFallback gives the client of a stateless node the limiter for the checks that get no verdict. policies may be nil.
func openFallback(cfg *Config, policies *follow.Stateless, denials *denial.Table) *fallback.Limiter {
	if cfg.InProcess == nil {
		return nil
	}
	f := fallback.New(fallback.Config{
		Own: follow.NewCompiled(policies).Snapshot, BucketMemory: cfg.BucketMemory, InlineLimits: cfg.InlineLimits, Clock: cfg.Clock,
		Denials: denials,
	})
	cfg.InProcess.Link.Fallback = f
	return f
}

// fallback returns the limiter of openFallback, or nil.
func (n *instance) fallback() *fallback.Limiter {
	if n.kept == nil {
		return nil
	}
	return n.kept.fallback
}

// activePolicies is [fallback.Instance.Active].
func (n *instance) activePolicies() (*policy.Snapshot, policy.Records) {
	if n.member.Store.ClusterID() == "" || n.sources.InForce() != nil {
		return nil, nil
	}
	return n.member.Store.Policies(), n.records()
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
				"nodes", copies(), "most", mostCopies, condition.While(isTooLarge))
		}
	})
}
