// Package fallback limits the requests of a program while its own stateless node gives no verdict: before the node has
// joined, while it starts over, and under overload.
//
// A [Limiter] is the node's real limiter over a small store of its own, which is made by the first check. It uses the
// policies that were last active in the cluster, or else the node's own. The client reports the admitted hits later.
//
// A Limiter is safe for concurrent use. It starts no goroutine, and its calls wait for nothing but each other.
package fallback

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/denial"
	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The store gets at least leastMemory bytes. It gets as much as the node's memory for buckets up to fullMemory, and beyond
// that half as much.
const (
	leastMemory = 1 << 20
	fullMemory  = 32 << 20
)

// Config is what a Limiter is made of.
type Config struct {
	// Own returns the policies that the node has started with, or has read from its files since. It never returns nil.
	Own func() *policy.Snapshot
	// BucketMemory and InlineLimits are the node's settings.
	BucketMemory int64
	InlineLimits bool
	// Denials has what the node has denied. Those callers stay denied until their retry time.
	Denials *denial.Table
	// Clock is the node's clock. If it is nil, the system's is used.
	Clock clock.Clock
}

// An Instance is what a Limiter needs of a running instance of the node.
type Instance struct {
	// Active returns the cluster's policies, and its clients and lists. The policies are nil until the instance has some.
	Active func() (*policy.Snapshot, policy.Records)
	// Geography may be nil.
	Geography policy.Geography
}

// A Limiter decides the checks that the node of its process does not.
type Limiter struct {
	cfg Config

	// mu guards the rest.
	mu sync.Mutex
	// instance is the zero value between two instances.
	instance     Instance
	hasGeography bool
	// policies and records are the last active ones. policies is nil if no instance has had any.
	policies *policy.Snapshot
	records  policy.Records
	// current decides checks. previous only ends the permits and reservations that it has given. Both may be nil.
	current, previous *generation
}

var _ inprocess.Fallback = (*Limiter)(nil)

// New returns a Limiter.
func New(cfg Config) *Limiter {
	if cfg.Clock == nil {
		cfg.Clock = clock.NewSystem()
	}
	return &Limiter{cfg: cfg}
}

// Attach makes the Limiter follow the policies of an instance.
func (l *Limiter) Attach(instance Instance) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.instance, l.hasGeography = instance, instance.Geography != nil
}

// Detach keeps the policies of the attached instance, which is not used after the call.
func (l *Limiter) Detach() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.followLocked()
	l.instance = Instance{}
}

func (l *Limiter) followLocked() {
	if l.instance.Active == nil {
		return
	}
	if policies, records := l.instance.Active(); policies != nil {
		l.policies, l.records = policies, records
	}
}

// generationLocked returns the generation of the present policies.
func (l *Limiter) generationLocked() *generation {
	l.followLocked()
	policies := l.policies
	if policies == nil {
		policies = l.cfg.Own()
	}
	if l.current == nil || !sameSecret(l.current.policies, policies) {
		l.previous, l.current = l.current, l.newGeneration()
	}
	l.current.policies = policies
	return l.current
}

func sameSecret(a, b *policy.Snapshot) bool { return a == b || a.MAC(nil) == b.MAC(nil) }

// A generation has the counts under one cluster's secret, which hashes the keys and signs permits and reservations.
type generation struct {
	*limiter.Limiter
	policies *policy.Snapshot
}

func (l *Limiter) newGeneration() *generation {
	g := new(generation)
	counts := newStore(max(leastMemory, min(l.cfg.BucketMemory, fullMemory), l.cfg.BucketMemory/2), l.cfg.Clock, l.cfg.Denials)
	cfg := limiter.Config{
		Policies: func() *policy.Snapshot { return g.policies }, Records: func() policy.Records { return l.records },
		Decider: counts, Keys: counts, Clock: l.cfg.Clock, InlineLimits: l.cfg.InlineLimits,
	}
	if l.hasGeography {
		cfg.Geography = geography{l}
	}
	g.Limiter = limiter.New(cfg)
	return g
}

// geography is that of the attached instance. It knows no address between two instances.
type geography struct{ l *Limiter }

func (g geography) Find(ip netip.Addr, p *policy.Place) {
	if attached := g.l.instance.Geography; attached != nil {
		attached.Find(ip, p)
	}
}

// Check implements [inprocess.Fallback].
func (l *Limiter) Check(requests []*weirv1.CheckRequest, together bool) []*weirv1.CheckResponse {
	f := codec.NewFrame(codec.Batch, nil)
	defer f.Release()
	for _, r := range requests {
		f.AddRequest(r)
	}
	f.Batch.Together = together
	l.mu.Lock()
	defer l.mu.Unlock()
	l.generationLocked().Check(context.Background(), &f.Batch)
	responses := make([]*weirv1.CheckResponse, len(requests))
	for i := range responses {
		responses[i] = new(weirv1.CheckResponse)
		f.CopyVerdict(responses[i], i)
	}
	return responses
}

// Release implements [inprocess.Fallback].
func (l *Limiter) Release(permit []byte) (wasHeld bool) {
	l.atIssuer(func(g *generation) error {
		released, err := g.Release(context.Background(), [][]byte{permit})
		wasHeld = released > 0
		return err
	})
	return wasHeld
}

// Renew implements [inprocess.Fallback].
func (l *Limiter) Renew(permit []byte) (ttl time.Duration) {
	l.atIssuer(func(g *generation) (err error) {
		ttl, err = g.Renew(context.Background(), [][]byte{permit})
		return err
	})
	return ttl
}

// Settle implements [inprocess.Fallback].
func (l *Limiter) Settle(reservation []byte, costs map[string]float64) {
	l.atIssuer(func(g *generation) error {
		_, err := g.SettleBill(context.Background(), reservation, limiter.Bill{Costs: costs})
		return err
	})
}

// atIssuer makes a call with a token at the generation that has signed it. The other one refuses the token.
func (l *Limiter) atIssuer(call func(*generation) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, g := range [...]*generation{l.current, l.previous} {
		if g != nil && call(g) == nil {
			return
		}
	}
}
