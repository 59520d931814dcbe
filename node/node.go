package node

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/adapt"
	"github.com/weir-io/weir/api/admin"
	"github.com/weir-io/weir/api/grpcapi"
	"github.com/weir-io/weir/api/httpapi"
	"github.com/weir-io/weir/api/resp"
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/clock"
	"github.com/weir-io/weir/cluster"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/geo"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/frontend/watchapi"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/security/gossipkeys"
	"github.com/weir-io/weir/internal/security/login"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/source/follow"
	"github.com/weir-io/weir/internal/source/reputation"
	"github.com/weir-io/weir/internal/storage/localcopy"
	"github.com/weir-io/weir/internal/watch/alert"
	"github.com/weir-io/weir/internal/watch/notify"
	"github.com/weir-io/weir/internal/watch/tracing"
	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/ring"
	"github.com/weir-io/weir/rollout"
	"github.com/weir-io/weir/snapshot"
)

// How long the steps of Close may take. They leave the last snapshot 2 s or more of the 30 s after
// which a supervisor loses patience.
const (
	drainTime  = 20 * time.Second
	finishTime = 5 * time.Second
	peersTime  = 2 * time.Second // for the last hits on rights and hand-overs, the farewell in gossip and the calls of peers
)

// How often documents that are to seed the cluster are offered to it, and how long one
// try may take.
const (
	seedRetry   = 200 * time.Millisecond
	seedTimeout = 5 * time.Second
)

// A Node is one running node of weir.
type Node struct {
	places *geo.Database // nil without GeoDB
	cfg    Config
	log    *slog.Logger
	addr   Addresses
	self   ring.Member

	dir      *datadir.Dir // nil in memory
	certs    *certs.Store // nil without TLS
	dataKeys *seal.Keys   // nil = nothing is encrypted
	identity *peer.Identity
	peers    *peer.Listener
	store    *policystore.Store
	opened   atomic.Pointer[policystore.Store] // store, for peers, which come before it
	tables   tableRelay                        // from store to cluster
	buckets  *bucket.Store
	cluster  *cluster.Node
	reach    atomic.Pointer[cluster.Node] // cluster, for the log, which begins before it
	login    *login.Authenticator
	rollouts *rollout.Steerer
	limiter  *limiter.Limiter
	shed     shed.Counts
	admin    *admin.Admin
	grpc     *grpcapi.Server
	http     *httpapi.Server
	resp     *resp.Server // nil = off

	auditLog  *audit.Log
	accessLog *audit.AccessLog // nil = none is kept

	watch    watching
	watchAPI *watchapi.Service
	tracer   *tracing.Tracer // nil = off

	alerts    *alert.Alerter
	receivers []notify.Receiver
	feeds     *reputation.Follower // nil = none

	files    *follow.Follower
	follower atomic.Pointer[follow.Follower] // files, for the log, which begins before it

	regulator *adapt.Regulator
	snapshots *snapshot.Copier  // nil = none are written
	localCopy *localcopy.Writer // nil = none is kept

	gossipKeys *gossipkeys.File // nil = gossip is not encrypted

	stop    context.CancelFunc // ends the goroutines of Start
	wg      sync.WaitGroup     // the goroutines of Start
	closing sync.Once
	done    chan struct{} // closed when nothing of the node runs any more

	draining atomic.Bool           // Close has begun
	settled  atomic.Bool           // policies were in force once
	recalled atomic.Bool           // counts that were expected at the start have come back
	seeded   atomic.Bool           // the log has taken or refused the documents that were to seed it
	former   atomic.Pointer[error] // the cluster was recovered without this node; see met
	broken   chan struct{}         // closed when a server of clients stopped by itself

	mu  sync.Mutex
	err error // guarded by mu: why it did
}

// Start starts a node. It returns once all listeners are bound and the node answers,
// maybe "starting": [Node.Ready] tells when it decides. ctx bounds the start only.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	seed, warnings, err := seedDocuments(&cfg)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, log: cfg.Logger, done: make(chan struct{}), broken: make(chan struct{})}
	if n.log == nil {
		n.log = slog.New(slog.DiscardHandler)
	}
	var system *clock.System
	if n.cfg.Clock == nil {
		system = clock.NewSystem()
		n.cfg.Clock = system
	}
	n.cfg.Version = cmp.Or(n.cfg.Version, buildVersion())
	if n.cfg.Registry == nil {
		n.cfg.Registry = prometheus.NewRegistry()
	}
	run, stop := context.WithCancel(context.Background())
	n.stop = stop
	if err = n.serveProfiles(run); err == nil {
		err = n.start(ctx)
	}
	if err != nil {
		n.Kill()
		return nil, err
	}
	n.wg.Go(func() { n.regulator.Run(run) })
	if system != nil {
		n.wg.Go(func() { n.followClock(run, system) })
	}
	if n.certs != nil {
		n.wg.Go(func() { n.certs.Follow(run) })
	}
	n.wg.Go(func() { n.followDistance(run) })
	n.wg.Go(func() { n.rollouts.Run(run) })
	n.wg.Go(func() { n.tendMemory(run) })
	n.runWatch(run)
	n.wg.Go(func() { n.alerts.Run(run) })
	if n.gossipKeys != nil {
		n.wg.Go(func() { n.gossipKeys.Watch(run) })
	}
	if len(n.cfg.GeoDB) == 0 {
		n.wg.Go(func() { n.warnOfPlaces(run) })
	}
	n.seeded.Store(len(seed) == 0)
	if len(seed) > 0 {
		n.wg.Go(func() { n.seed(run, seed, warnings) })
	}
	n.wg.Go(func() { n.files.Run(run) })
	if n.feeds != nil {
		n.wg.Go(func() { n.feeds.Run(run, n.store) })
	}
	return n, nil
}
