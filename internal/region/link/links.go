// Package link connects a node to the other regions: it streams the node's counts to each, passes theirs to the owners,
// carries resets, and reports how far each region is behind. Package exchange decides what is sent.
//
// Links is safe for concurrent use. Its goroutines belong to Run or to the call that they serve.
package link

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/region/exchange"
	"github.com/weir-io/weir/internal/region/peering"
	"github.com/weir-io/weir/internal/security/audit"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// followEvery is how often a node looks for changed regions and policies, and evaluates each region's lag.
const followEvery = 250 * time.Millisecond

// Config configures Links. Only Recorder may be nil.
type Config struct {
	NodeID   string
	Peering  *peering.Peering
	Cluster  *cluster.Node
	Buckets  *bucket.Store
	Policies func() *policy.Snapshot
	Records  func() *records.Table
	Recorder *audit.Recorder
	Clock    clock.Clock
	Log      *slog.Logger
}

// Links are the connections of one node to all other regions.
type Links struct {
	weirv1.UnimplementedRegionsServer
	weirv1.UnimplementedRegionLinkServer

	cfg    Config
	began  time.Time
	asker  *fanout.Asker
	setup  atomic.Pointer[setup]   // is stored by follow
	links  atomic.Pointer[[]*link] // is stored by Run, in the order of the regions' names
	behind atomic.Bool
	grants grantDigests // belongs to follow
}

// A setup is the regions and the global policies at one time. It is immutable.
type setup struct {
	peers    []peering.Peer
	policies *policy.Snapshot
	rules    map[bucket.Hash]*bucket.Rule
	message  *weirv1.RegionSetup
}

// New returns Links that answer other regions and members. They send nothing before Run.
func New(cfg Config) *Links {
	l := &Links{cfg: cfg, began: time.Now(), asker: fanout.NewAsker(cfg.Cluster, cfg.Log)}
	l.links.Store(new([]*link))
	l.setup.Store(&setup{message: &weirv1.RegionSetup{}})
	l.behind.Store(len(l.follow()) > 0)
	countsTopic.Handle(cfg.Cluster, l.take)
	statusTopic.Handle(cfg.Cluster, l.ownStatus)
	return l
}

// Behind reports whether a region is not in sync with this node.
func (l *Links) Behind() bool { return l.behind.Load() }

// Run keeps a stream to each region until ctx ends.
func (l *Links) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for ctx.Err() == nil {
		behind := false
		for _, k := range l.connect(ctx, &wg, l.follow()) {
			behind = !k.evaluate() || behind
		}
		l.behind.Store(behind)
		select {
		case <-clock.Beat(followEvery):
		case <-ctx.Done():
		}
	}
}

// follow tells the buckets of changed regions and policies, and returns the regions.
func (l *Links) follow() []peering.Peer {
	was, peers, policies := l.setup.Load(), l.cfg.Peering.Peers(), l.cfg.Policies()
	grantsChanged := len(peers) > 0 && l.grants.update(policies, l.cfg.Records(), l.now())
	if slices.EqualFunc(was.peers, peers, peering.Peer.Equal) && (len(peers) == 0 || policies.SamePolicies(was.policies)) {
		if grantsChanged {
			next := *was
			next.message = proto.CloneOf(was.message)
			next.message.GrantDigests = l.grants.byDomain
			l.setup.Store(&next)
		}
		return peers
	}
	message := &weirv1.RegionSetup{Digests: policies.GlobalDigests(), GrantDigests: l.grants.byDomain}
	next := &setup{peers, policies, policies.GlobalRules(), message}
	var ids []bucket.RegionID
	for _, p := range peers {
		ids, next.message.Regions = append(ids, bucket.RegionOf(p.Name)), append(next.message.Regions, p.Name)
	}
	l.cfg.Buckets.SetRegions(ids, next.rules)
	l.setup.Store(next)
	return peers
}

// connect stops the links of regions that were removed or changed, starts the missing ones, and returns all.
func (l *Links) connect(ctx context.Context, wg *sync.WaitGroup, peers []peering.Peer) []*link {
	links := make([]*link, len(peers))
	for _, k := range *l.links.Load() {
		if i := slices.IndexFunc(peers, k.peer.Equal); i >= 0 {
			links[i] = k
		} else {
			k.stop()
		}
	}
	for i, peer := range peers {
		if links[i] == nil {
			links[i] = l.start(ctx, wg, peer)
		}
	}
	l.links.Store(&links)
	return links
}

func (l *Links) now() exchange.Time {
	return exchange.Time{Mono: time.Since(l.began), Now: l.cfg.Clock.Now()}
}
