package transport

// This file spreads clients over the addresses of a name. Each client ranks them in an order of its own, and moves to the best
// one whose node can take its calls.

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"time"

	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
)

const (
	// rebalanceEvery is how long a client stays at a node before it probes those that it ranks higher.
	rebalanceEvery = 10 * time.Second

	// After a move to a node, the client does not move there again for firstHold. That time doubles up to longestHold while the
	// client keeps leaving the node, because a node may pass probes and still fail checks.
	firstHold   = 20 * time.Second
	longestHold = 320 * time.Second

	// rebalanceKey is the metadata with which a health check also fails at a node that is overloaded or cut off.
	rebalanceKey = "weir-rebalance"
)

// NewSeed returns the seed of a client's ranking. Only tests change it.
var NewSeed = rand.Text

// ranked returns the addresses of a name, the best first. An address keeps its rank when others come and go.
func (p *pool) ranked(ips []string) []string {
	return slices.SortedFunc(slices.Values(ips), func(a, b string) int {
		rankA, rankB := sha256.Sum256([]byte(p.seed+a)), sha256.Sum256([]byte(p.seed+b))
		return bytes.Compare(rankA[:], rankB[:])
	})
}

// placeAfterLookup returns the place in a new list of the node to ask first. The client stays at its node, or else with that
// node's name. Only a name that was written earlier and has resolved late takes over from the first node.
func placeAfterLookup(old []*node, place int, list []*node) int {
	current := old[place]
	if place == 0 && list[0].given != current.given {
		return 0
	}
	if i := slices.Index(list, current); i >= 0 {
		return i
	}
	return max(slices.IndexFunc(list, func(n *node) bool { return n.given == current.given }), 0)
}

// preferred returns the list and the node to ask first, which is nil until there is an address.
func (p *pool) preferred() ([]*node, *node) {
	l := p.list.Load()
	if l == nil {
		return nil, nil
	}
	return *l, (*l)[p.turn(*l)]
}

// rebalance moves the client to better addresses of its node's name until ctx ends. It never moves to another of the given
// addresses, whose order is the user's.
func (p *pool) rebalance(ctx context.Context) {
	every := time.NewTicker(rebalanceEvery)
	defer every.Stop()
	var before *node
	for {
		select {
		case <-ctx.Done():
			return
		case <-every.C:
		}
		nodes, current := p.preferred()
		if current != nil && current == before {
			p.moveToBest(ctx, nodes[:slices.Index(nodes, current)], current)
		}
		before = current
	}
}

// moveToBest prefers the first of the better nodes that has the name of the current one and passes a probe.
func (p *pool) moveToBest(ctx context.Context, better []*node, current *node) {
	for _, n := range better {
		if n.given != current.given || time.Now().Before(n.heldUntil) || n.degraded.Load() != nil || !n.takesClients(ctx) {
			continue
		}
		if time.Since(n.heldUntil) > longestHold {
			n.hold = 0
		}
		n.hold = min(max(2*n.hold, firstHold), longestHold)
		n.heldUntil = time.Now().Add(n.hold)
		p.prefer(n)
		return
	}
}

// takesClients reports whether the node is ready, and neither overloaded nor cut off.
func (n *node) takesClients(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(ctx, rebalanceKey, "1"), probeTime)
	defer cancel()
	r, err := healthv1.NewHealthClient(n.conn).Check(ctx, &healthv1.HealthCheckRequest{})
	return err == nil && r.GetStatus() == healthv1.HealthCheckResponse_SERVING
}
