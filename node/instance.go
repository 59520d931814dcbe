package node

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/api/admin"
	"github.com/weir-io/weir/internal/api/connections"
	"github.com/weir-io/weir/internal/api/grpcapi"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/noverdict"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/membership/advertise"
	"github.com/weir-io/weir/internal/membership/stateless"
	"github.com/weir-io/weir/internal/rollout"
	"github.com/weir-io/weir/node/internal/subsystem/member"
	"github.com/weir-io/weir/node/internal/subsystem/regions"
	"github.com/weir-io/weir/node/internal/subsystem/security"
	"github.com/weir-io/weir/node/internal/subsystem/sources"
	"github.com/weir-io/weir/node/internal/subsystem/storage"
	"github.com/weir-io/weir/node/internal/subsystem/watching"
)

// How long the steps of Close may take. They leave the last snapshot 2 s or more of the 30 s after
// which a supervisor kills the process.
const (
	drainTime  = 20 * time.Second
	finishTime = 5 * time.Second
	peersTime  = 2 * time.Second // for the last hits on rights and hand-overs, the farewell in gossip and the calls of peers
)

// An instance is one boot of a node, with all its subsystems.
type instance struct {
	cfg  Config
	log  *slog.Logger
	addr Addresses
	// host is the host that others dial for the listeners that bind all addresses.
	host string
	// choice is the address that the node has chosen, if any. It belongs to correctGuess while that runs.
	choice advertise.Choice

	// metrics stands for cfg.Registry. All parts of the node register their collectors through it.
	metrics *registry

	// troubles is filled by the warnings of log.
	troubles    *condition.List
	policyNotes policyNotes
	refusals    *noverdict.Tally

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
	grpc        *grpcapi.Server
	connections *connections.Pool
	shed        shed.Counts
	started     atomic.Bool // all of the above are set

	stop    context.CancelFunc // ends the goroutines of startInstance
	wg      sync.WaitGroup     // the goroutines of startInstance
	closing sync.Once
	done    chan struct{} // closed when nothing of the node runs any more

	// openStore is nil for a node of StartStateless.
	openStore storage.StoreOpener
	// fail reports that the node cannot go on. It does not block.
	fail func(why error)
	// kept is nil unless the node is stateless. startOver then carries the cluster's request to replace this instance.
	kept      *statelessState
	startOver chan stateless.Restart
}

// startInstance starts an instance. cfg is valid, and has a logger and a registry.
func startInstance(ctx context.Context, cfg Config, kept *statelessState, openStore storage.StoreOpener, fail func(error)) (*instance, error) {
	n := &instance{cfg: cfg, done: make(chan struct{}), fail: fail, kept: kept, openStore: openStore, startOver: make(chan stateless.Restart, 1)}
	n.log, n.troubles = condition.Attach(cfg.Logger)
	n.refusals = noverdict.New(n.log)
	system, _ := n.cfg.Clock.(*clock.System)
	if n.cfg.Clock == nil {
		system = clock.NewSystem()
		n.cfg.Clock = system
	}
	n.metrics = &registry{shared: n.cfg.Registry}
	if kept != nil {
		n.metrics.totals = &kept.totals
	}
	run, stop := context.WithCancel(context.Background())
	n.stop = stop
	err := n.serveProfiles(run)
	if err == nil {
		err = n.start(ctx, system)
	}
	if err != nil {
		n.abort(0)
		return nil, err
	}
	n.serveInProcess(run)
	n.wg.Go(func() { n.member.Run(run) })
	if guess := n.guessedHost(); guess.IsValid() {
		n.wg.Go(func() { n.correctGuess(run, guess) })
	}
	n.wg.Go(func() { n.storage.Run(run) })
	n.wg.Go(func() { n.security.Run(run) })
	n.wg.Go(func() { n.watching.Run(run) })
	n.wg.Go(func() { n.sources.Run(run) })
	n.wg.Go(func() { n.regions.Run(run) })
	n.wg.Go(func() { n.followBuckets(run) })
	n.wg.Go(func() { n.rollouts.Run(run) })
	return n, nil
}
