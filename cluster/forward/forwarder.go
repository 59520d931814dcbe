// Package forward is the path of a check through the cluster: it decides the keys that this node owns, sends the others to
// their owners, and responds to what other nodes send.
//
// Package route chooses where each charge goes, and package shortcut which ones need not go. A [Forwarder] does the I/O for
// both. It routes by the view that it is given, and knows nothing of gossip or of raft.
//
// A Forwarder is safe for concurrent use. Run starts its goroutines and waits for them. This package is not an API.
package forward

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/control"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/shortcut"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/limiter/denial"
)

// Members carries messages to all members of the cluster.
type Members interface {
	fanout.Mux
	fanout.Gatherer
}

// Config configures a Forwarder. Only Tracer may be nil, and no function may block.
type Config struct {
	// View returns the newest table with its peers, each of which is a *peer.Peer.
	View func() *route.View
	// Changed returns a channel that is closed when there is a newer table or a lease.
	Changed func() <-chan struct{}
	// Unlisted reports whether the node takes checks although no table lists it.
	Unlisted func() bool
	// Overloaded reports whether the calls of this node's clients have to wait for their turn.
	Overloaded func() bool
	// Control has the node's lease, its rights and its replicas.
	Control *control.Plane
	Stores  route.Stores
	Denials *denial.Table
	Members Members
	// Hop bounds one hop of a check.
	Hop    time.Duration
	Clock  clock.Clock
	Tracer Tracer
	Logger *slog.Logger
}

// A Forwarder is one node's part of the path of checks.
type Forwarder struct {
	cfg       Config
	routing   route.Config
	began     time.Time // what frames count their time from
	shortcuts *shortcut.Shortcuts
	metrics   metrics
	inboxes   inboxes
	reports   reports
	releases  *pendingReleases
	// resets has the buckets of which announceResets is to tell the members.
	resets chan bucket.Hash
	// ahead has the goroutines of reportAhead.
	ahead sync.WaitGroup
}

// New returns a Forwarder, which handles the resets of other members from now on.
func New(cfg Config) *Forwarder {
	f := &Forwarder{
		cfg: cfg, began: cfg.Control.Began(), shortcuts: shortcut.New(cfg.Denials, cfg.Stores.Overlay), metrics: newMetrics(),
		reports:  reports{due: make(chan struct{}, 1), last: make(chan struct{}), done: make(chan struct{})},
		releases: newPendingReleases(cfg.Stores.Own),
		resets:   make(chan bucket.Hash, maxUnannouncedResets),
	}
	f.routing = route.Config{Stores: cfg.Stores, Hop: cfg.Hop, Overloaded: overload(f.Overloaded), HoldsAnswers: true}
	resetTopic.Handle(cfg.Members, f.forgetResets)
	return f
}

// Run reports estimated hits, repeats releases and announces resets, until ctx ends.
func (f *Forwarder) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { f.reportEstimates(ctx) })
	wg.Go(func() { f.retryReleases(ctx) })
	wg.Go(func() { f.announceResets(ctx) })
	wg.Wait()
	f.ahead.Wait()
}

// Finish delivers the estimated hits and the releases that are left, until ctx ends. Run must have been called, and no check
// may follow.
func (f *Forwarder) Finish(ctx context.Context) {
	f.finishReports(ctx)
	f.deliverReleases(ctx)
}

// since returns the present time as the exchange with peers counts it.
func (f *Forwarder) since() time.Duration { return time.Since(f.began) }

// members returns how many members the newest table has.
func (f *Forwarder) members() int { return len(f.cfg.View().Table.Members) }
