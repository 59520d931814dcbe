package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/control"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/forward"
	"github.com/weir-io/weir/cluster/gossip"
	"github.com/weir-io/weir/cluster/internal/bootstrap"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/limiter/denial"
	"github.com/weir-io/weir/internal/membership/stateless"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/ring"
)

// Config configures a Node.
type Config struct {
	Self       ring.Member // ID, Boot, Zone and addresses of this node
	Durable    bool        // keeps a data dir, and so may vote
	GossipAddr string      // host:port to bind, tcp and udp
	Advertise  string      // host that others dial for gossip; "" = the bound one
	Join       []string    // gossip addresses of seeds
	Expect     int         // nodes to wait for before a log is bootstrapped; 0 = never bootstrap
	Voters     int         // 1, 3 or 5
	// GossipKeys returns the keys that encrypt gossip, as [gossip.Config.Keys]; nil = it is not encrypted.
	GossipKeys func() []keyring.Key
	// ForwardTimeout bounds one hop of a check from its sending on: min of it and half of what is left
	// of the deadline. Too low, and exact answers turn degraded. Default 250ms.
	// Distance between nodes adds to it.
	ForwardTimeout time.Duration

	Store *bucket.Store // buckets of the rows this node owns
	// OverlayMemory is the bytes that are set aside for the hits that this node admits on rights. Further hits borrow from Store.
	OverlayMemory int64
	Clock         clock.Clock
	Identity      *peer.Identity // of this node
	Listener      *peer.Listener // for peers; its owner closes it after the log
	Log           Log
	Quorum        Quorum
	Founder       Founder
	Proposer      Proposer
	Roster        Roster          // nil = no member is replaced
	Policies      func() Policies // that this node applies
	// Ends is called once if this process must end, because another node with its id lives. It
	// must not block. nil = nothing is done.
	Ends    func(why error)
	Version string // of weir, which others are told
	// SnapshotLag returns the age of the oldest change that this node's snapshot may lack, which
	// others are told; nil = it writes none.
	SnapshotLag func() time.Duration
	Metrics     prometheus.Registerer // nil = none
	Logger      *slog.Logger
	Tracer      forward.Tracer // nil = no spans
	// Denials is where the node remembers denied buckets. nil = it has a table of its own.
	Denials *denial.Table
	// Overloaded reports whether the calls of this node's clients have to wait for their turn; nil = never.
	Overloaded func() bool
	// AtRisk is called before the node answers with a booking that its owner lacks, and before it applies a table. No other
	// member may notice what a crash loses then. It may block for some milliseconds; nil = nothing is done.
	AtRisk func()
	// Stateless is nil unless the node keeps nothing on disk and still votes. It then ignores Expect.
	Stateless *stateless.Hooks

	// withoutHandIn is set by tests in which cold partitions must stay cold. The node then asks no peer for copies.
	withoutHandIn bool
}

// A Node is one member of a cluster.
type Node struct {
	cfg     Config
	log     *slog.Logger
	clock   clock.Clock
	stores  route.Stores
	began   time.Time // what frames count their time from
	metrics *metrics
	oneWay  oneWayPeers
	topics  sync.Map     // topic → Handler
	led     atomic.Int64 // when CanAnswer saw a leader last, nanoseconds since began

	// sendsMerge is set once this node has begun to tell the members that they have lost a merge.
	sendsMerge atomic.Bool
	// recentPeers is only filled at a stateless node.
	recentPeers recentPeers
	// unlisted is set from the first check that this node accepts without being in the table, until a table lists it.
	unlisted atomic.Bool
	// isAlone is set while this stateless node is a cluster by itself, and its seeds fail.
	isAlone atomic.Bool

	view   atomic.Pointer[view] // stored under mu
	tables broadcast.Broadcast  // a newer view is stored
	gossip atomic.Pointer[gossip.Gossip]
	cold   atomic.Pointer[uint32] // see watchCold

	mu     sync.Mutex
	peers  map[string]*peer.Peer // guarded by mu, by id
	closed bool                  // guarded by mu: no peer is begun any more

	changes   broadcast.Broadcast // gossip, table or what is known of a peer
	control   *control.Plane
	forwarder *forward.Forwarder
	keeper    *keeper
	founder   *founder
	server    *grpc.Server
	stop      context.CancelFunc // ends the goroutines of Start
	wg        sync.WaitGroup     // the goroutines of Start, and peers that are being closed
}

// New returns a node that is not started.
func New(cfg Config) (*Node, error) {
	if cfg.ForwardTimeout <= 0 {
		cfg.ForwardTimeout = 250 * time.Millisecond
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Overloaded == nil {
		cfg.Overloaded = func() bool { return false }
	}
	if cfg.AtRisk == nil {
		cfg.AtRisk = func() {}
	}
	n := &Node{
		cfg: cfg, log: cfg.Logger, clock: cfg.Clock, stores: route.Stores{Own: cfg.Store, Overlay: overlay.New(cfg.Store, cfg.OverlayMemory)},
		peers: map[string]*peer.Peer{}, oneWay: oneWayPeers{all: map[event.Process]oneWayPeer{}},
	}
	n.stores.Overlay.OnDefer = cfg.AtRisk
	n.stores.Overlay.UseFreeMemory()
	n.view.Store(&view{View: route.View{Table: &ring.Table{}, Self: ring.None, Named: ring.None}})
	n.metrics = newMetrics(n)
	n.keeper = newKeeper(keeperConfig{
		Self: cfg.Self, Durable: cfg.Durable, Voters: cfg.Voters, Log: cfg.Log, Quorum: cfg.Quorum, ClusterID: cfg.Founder.ClusterID,
		Alive: n.alive, Peer: n.peerState, PolicyVersion: func() bucket.PolicyVersion { return cfg.Policies().Version }, Logger: cfg.Logger,
		Roster: cfg.Roster, Proposer: cfg.Proposer,
	})
	plane, err := control.New(control.Config{
		Self: event.Process{ID: cfg.Self.ID, Boot: cfg.Self.Boot}, ClusterID: cfg.Founder.ClusterID, Store: cfg.Store, Overlay: n.stores.Overlay, Clock: cfg.Clock, Timings: event.Defaults(),
		Raft: n.leadership, Alive: n.answering, Candidates: n.candidates, Propose: cfg.Log.ChangeTable,
		Observed: n.observed, Served: n.tables.Send, Abstain: cfg.Proposer.Abstain, Sender: peer.CheckSender, Logger: cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	n.control, n.began = plane, plane.Began()
	n.forwarder = forward.New(forward.Config{
		View: func() *route.View { return &n.view.Load().View }, Changed: n.tables.Next, Unlisted: n.unlisted.Load, Overloaded: cfg.Overloaded,
		Control: plane, Stores: n.stores, Denials: cmp.Or(cfg.Denials, new(denial.Table)), Members: n,
		Hop: cfg.ForwardTimeout, Clock: cfg.Clock, Tracer: cfg.Tracer, Logger: cfg.Logger,
	})
	if cfg.Metrics != nil {
		if err := cfg.Metrics.Register(n.metrics); err != nil {
			return nil, fmt.Errorf("register metrics of the cluster: %w", err)
		}
	}
	return n, nil
}

// Start joins gossip and starts answering peers.
func (n *Node) Start() error {
	self := nodeinfo.Info{Member: n.cfg.Self, Durable: n.cfg.Durable, Fresh: n.cfg.Founder.Fresh(), Expect: n.cfg.Expect, ClusterID: n.cfg.Founder.ClusterID()}
	self.Stateless = n.cfg.Stateless != nil
	if self.ClusterID == "" {
		self.Awaits = n.cfg.Founder.Awaited()
	}
	g, err := gossip.Start(gossip.Config{
		Self: self, Bind: n.cfg.GossipAddr, Advertise: n.cfg.Advertise, Join: n.seeds(), Changed: n.changed, Ends: n.cfg.Ends,
		Met: n.cfg.Identity.Met, Keys: n.cfg.GossipKeys, Logger: n.log,
		CannotDial: func(other nodeinfo.Info) { n.oneWay.hear(other.Process(), other.PeerAddr) },
	})
	if err != nil {
		return err
	}
	n.founder = newFounder(founderConfig{
		Config:  bootstrap.Config{Self: n.cfg.Self.ID, Expect: n.cfg.Expect, Voters: n.cfg.Voters, Joins: len(n.cfg.Join) > 0, Awaits: self.Awaits},
		Founder: n.cfg.Founder, Uncertified: n.uncertified, Clusters: g.Clusters, Stateless: self.Stateless,
		Alive: n.alive, Searched: g.Searched, Update: g.Update, Ask: n.askJoin, Changed: n.changes.Next, Logger: n.log,
	})
	n.gossip.Store(g) // after the founder, which Refuse uses once there is gossip
	n.Handle(removedTopic, n.removed)
	n.server = newServer(n)
	ctx, stop := context.WithCancel(context.Background())
	n.stop = stop
	n.control.Start()
	n.wg.Go(func() { n.watchCold(ctx) })
	n.wg.Go(func() { n.forwarder.Run(ctx) })
	n.wg.Go(func() { n.serve() })
	n.wg.Go(func() { n.cfg.Listener.ServeStreams(n.forwarder.Serve) })
	n.wg.Go(func() { n.keeper.run(ctx) })
	if self.Stateless {
		mergeTopic.Handle(n, n.merged)
		n.wg.Go(func() { n.runStateless(ctx) })
	} else {
		n.wg.Go(func() { n.founder.run(ctx) })
	}
	n.wg.Go(func() { n.followGossip(ctx) })
	n.wg.Go(func() { n.report(ctx) })
	n.wg.Go(func() { n.watchOneWayPeers(ctx) })
	n.changed()
	return nil
}

func (n *Node) serve() {
	if err := n.server.Serve(n.cfg.Listener.GRPC()); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		n.log.Error("the peer server stopped", "err", err, condition.UntilRestart)
	}
}

// GossipAddr returns where gossip is bound.
func (n *Node) GossipAddr() string { return n.gossip.Load().Addr() }

// LeadTaken is called when this node has begun to lead. It does not block.
func (n *Node) LeadTaken() { n.changed() }

// changed wakes the goroutines that watch the state of the cluster. It does not block.
func (n *Node) changed() {
	n.changes.Send()
	n.keeper.wake()
}

// Ready returns nil once a table that names this node is applied, else what is missing.
func (n *Node) Ready() error {
	var old error
	if g := n.gossip.Load(); g != nil {
		if err := g.Conflict(); err != nil {
			return err
		}
		old = cmp.Or(g.OldRelease(), g.OtherKeys())
	}
	v := n.view.Load()
	if v.Self != ring.None {
		return n.policyConflict()
	}
	switch incompatible := n.Incompatible(); {
	case incompatible != nil:
		return incompatible
	case n.founder == nil:
		return errors.New("the node is starting")
	case old != nil:
		return old
	case n.cfg.Founder.ClusterID() == "":
		return errors.New(n.founder.missing())
	case n.gossip.Load().Stranded() != nil:
		return n.gossip.Load().Stranded()
	case len(v.Table.Members) == 0:
		return errors.New("the cluster has no table yet")
	}
	if err := n.noLeader(); err != nil {
		return fmt.Errorf("the table does not name this node's current process yet, and %w", err)
	}
	return fmt.Errorf("the table does not name this node yet: its log may be behind, or the leader %q does not see it", n.leader())
}

// Warning returns what an operator should know of a node that is ready, nil if there is nothing.
func (n *Node) Warning() error {
	if g := n.gossip.Load(); g != nil {
		return cmp.Or(n.Incompatible(), g.Stranded(), g.Misled(), n.noLeader())
	}
	return nil
}

// CanAnswer returns nil if the node should answer checks, else the error of Ready. A node answers
// if it is ready, or if it has a table and has seen no leader for some time. In the second case it decides
// on its right, degraded, until a leader gives it its rows again. That includes a node which left the table
// at its last stop, unless its log says that it was removed from the cluster. It excludes a node that others refuse for
// its release, because they go on admitting the whole limit.
func (n *Node) CanAnswer() error {
	err := n.Ready()
	if err == nil {
		return nil
	}
	if n.leader() != "" {
		n.led.Store(int64(time.Since(n.began)))
		return err
	}
	v := n.view.Load()
	if g := n.gossip.Load(); g == nil || g.Conflict() != nil || g.Stranded() != nil || len(v.Table.Members) == 0 {
		return err
	}
	if time.Since(n.began)-time.Duration(n.led.Load()) < leaderless {
		return err
	}
	if _, refused := errors.AsType[*peer.MismatchError](err); refused {
		return err
	}
	if v.Named == ring.None {
		if !n.followsLog() {
			return err
		}
		n.unlisted.Store(true)
	}
	return nil
}

// Forwarder returns what decides, resets and releases the charges of this node's callers.
func (n *Node) Forwarder() *forward.Forwarder { return n.forwarder }

// Leased reports whether the node may decide as the owner of its partitions now.
func (n *Node) Leased() bool { return n.control.Tenure() != 0 }

func (n *Node) leader() string {
	id, _ := n.cfg.Proposer.Leader()
	return id
}

// Close stops all the node started and waits for it. Hits on rights may be delivered, and hand-overs
// and calls of peers may finish, until ctx ends.
func (n *Node) Close(ctx context.Context) error {
	if n.stop != nil {
		n.forwarder.Finish(ctx)
	}
	n.control.Finish(ctx)
	if g := n.gossip.Load(); g != nil {
		if left := timeLeft(ctx); left > 0 {
			if err := g.Leave(min(left, leaveTime)); err != nil { // nodes that miss it will find this one dead
				n.log.Info("no peer acknowledged the leave", "err", err)
			}
		}
	}
	n.mu.Lock()
	n.closed = true
	peers := n.peers
	n.peers = map[string]*peer.Peer{}
	n.mu.Unlock()
	if n.stop != nil {
		n.stop()
	}
	n.control.Close()
	for _, p := range peers {
		p.Close() // streams to this node's peers end, so that theirs to it can
	}
	if n.server != nil {
		n.stopServer(ctx)
	}
	n.cfg.Listener.CloseStreams() // raft dials no more
	if g := n.gossip.Load(); g != nil {
		g.Close()
	}
	n.wg.Wait()
	if n.cfg.Metrics != nil {
		n.cfg.Metrics.Unregister(n.metrics)
	}
	return nil
}

// leaveTime bounds how long gossip may take to tell others that this node goes.
const leaveTime = time.Second

// timeLeft returns how long ctx goes on: a long time if it has no end.
func timeLeft(ctx context.Context) time.Duration {
	if ctx.Err() != nil {
		return 0
	}
	if end, ok := ctx.Deadline(); ok {
		return time.Until(end)
	}
	return time.Hour
}
