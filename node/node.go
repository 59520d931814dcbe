package node

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/api/admin"
	"github.com/weir-io/weir/clock"
	"github.com/weir-io/weir/internal/base/connections"
	"github.com/weir-io/weir/internal/base/noverdict"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/base/trouble"
	"github.com/weir-io/weir/internal/subsystem/member"
	"github.com/weir-io/weir/internal/subsystem/regions"
	"github.com/weir-io/weir/internal/subsystem/security"
	"github.com/weir-io/weir/internal/subsystem/sources"
	"github.com/weir-io/weir/internal/subsystem/storage"
	"github.com/weir-io/weir/internal/subsystem/watching"
	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/rollout"
)

// How long the steps of Close may take. They leave the last snapshot 2 s or more of the 30 s after
// which a supervisor loses patience.
const (
	drainTime  = 20 * time.Second
	finishTime = 5 * time.Second
	peersTime  = 2 * time.Second // for the last hits on rights and hand-overs, the farewell in gossip and the calls of peers
)

// A Node is one running node of weir.
type Node struct {
	cfg  Config
	log  *slog.Logger
	addr Addresses
	// host is the host that others dial for the listeners that bind all addresses.
	host string

	// metrics stands for cfg.Registry. All parts of the node register their collectors through it.
	metrics *registry

	// troubles is filled by the warnings of log.
	troubles *trouble.List
	refusals *noverdict.Tally

	// The subsystems stand in the order in which they are opened. After a failed start, the later ones are nil.
	sources  *sources.Sources
	security *security.Security
	storage  *storage.Storage
	watching *watching.Watching
	member   *member.Member
	regions  *regions.Regions

	limiter     *limiter.Limiter
	rollouts    *rollout.Steerer
	admin       *admin.Admin
	servers     []server
	connections *connections.Pool
	shed        shed.Counts
	started     atomic.Bool // all of the above are set

	stop    context.CancelFunc // ends the goroutines of Start
	wg      sync.WaitGroup     // the goroutines of Start
	closing sync.Once
	done    chan struct{} // closed when nothing of the node runs any more

	broken chan struct{} // closed when a server of clients stopped by itself

	mu  sync.Mutex
	err error // guarded by mu: why it did
}

// Start starts a node. It returns once all listeners are bound and the node answers,
// maybe "starting": [Node.Ready] tells when it decides. ctx bounds the start only.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, log: cfg.Logger, done: make(chan struct{}), broken: make(chan struct{})}
	if n.log == nil {
		n.log = slog.New(slog.DiscardHandler)
	}
	n.log, n.troubles = trouble.Attach(n.log)
	n.refusals = noverdict.New(n.log)
	var system *clock.System
	if n.cfg.Clock == nil {
		system = clock.NewSystem()
		n.cfg.Clock = system
	}
	n.cfg.Version = cmp.Or(n.cfg.Version, buildVersion())
	if n.cfg.Registry == nil {
		n.cfg.Registry = prometheus.NewRegistry()
	}
	n.metrics = &registry{shared: n.cfg.Registry}
	run, stop := context.WithCancel(context.Background())
	n.stop = stop
	err := n.serveProfiles(run)
	if err == nil {
		err = n.start(ctx, system)
	}
	if err != nil {
		n.Kill()
		return nil, err
	}
	n.wg.Go(func() { n.member.Run(run) })
	n.wg.Go(func() { n.storage.Run(run) })
	n.wg.Go(func() { n.security.Run(run) })
	n.wg.Go(func() { n.watching.Run(run) })
	n.wg.Go(func() { n.sources.Run(run) })
	n.wg.Go(func() { n.regions.Run(run) })
	n.wg.Go(func() { n.followBuckets(run) })
	n.wg.Go(func() { n.rollouts.Run(run) })
	return n, nil
}
