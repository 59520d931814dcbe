package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/node/internal/subsystem/storage"
	"github.com/weir-io/weir/policystore/crashloop"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Node is one running node of weir.
type Node struct {
	// current is the latest instance. Only a stateless node ever replaces it.
	current atomic.Pointer[instance]
	// restarting is nil unless current has been stopped, and has no successor yet. It then holds what Ready returns.
	restarting atomic.Pointer[error]

	// stopRestarts ends the goroutine of restarts, which only a stateless node has.
	stopRestarts context.CancelFunc
	restarts     sync.WaitGroup

	broken chan struct{} // closed when the node cannot go on

	mu  sync.Mutex
	err error // guarded by mu: why it cannot
}

// Start starts a node. It returns once all listeners are bound and the node answers,
// maybe "starting": [Node.Ready] tells when it decides. ctx bounds the start only.
func Start(ctx context.Context, cfg Config) (*Node, error) { return start(ctx, cfg, storage.OpenStore) }

// StartStateless is [Start] for a stateless node. A program that calls only this one is some megabytes smaller, because it
// links no store of snapshots.
func StartStateless(ctx context.Context, cfg Config) (*Node, error) {
	if !cfg.Stateless {
		return nil, errors.New("--stateless: it is off, and an embedded node needs it: for a node with a disk, call node.Start")
	}
	return start(ctx, cfg, nil)
}

func start(ctx context.Context, cfg Config, openStore storage.StoreOpener) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	cfg.Logger, _ = condition.Attach(cfg.Logger)
	cfg.Version = cmp.Or(cfg.Version, buildVersion())
	if cfg.Registry == nil {
		cfg.Registry = prometheus.NewRegistry()
	}
	kept, err := openStateless(&cfg)
	if err != nil {
		return nil, err
	}
	n := &Node{broken: make(chan struct{})}
	first, err := startInstance(ctx, cfg, kept, openStore, n.fail)
	if err != nil {
		return nil, err
	}
	n.current.Store(first)
	run, stop := context.WithCancel(context.Background())
	n.stopRestarts = stop
	if kept != nil {
		n.restarts.Go(func() { n.restartOnRequest(run, cfg, kept) })
	}
	return n, nil
}

// Addresses returns where the node's listeners are bound.
func (n *Node) Addresses() Addresses {
	current := n.current.Load()
	bound := current.addr
	if current.cfg.PeerAddr == netstack.Unbound {
		bound.Peer, bound.Gossip = "", ""
	}
	return bound
}

// Dashboard returns the URL of the node's dashboard, "" if HTTP is served on a Unix socket.
func (n *Node) Dashboard() string { return n.current.Load().dashboard() }

// ID returns the node's id.
func (n *Node) ID() string { return n.current.Load().ID() }

// Members returns what the call ListMembers does, to the program that runs the node. It needs no credential.
func (n *Node) Members(ctx context.Context) (*weirv1.ListMembersResponse, error) {
	if why := n.restarting.Load(); why != nil {
		return nil, *why
	}
	return n.current.Load().admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
}

// Ready returns nil while the node decides as a member of its cluster, else what is
// missing.
func (n *Node) Ready() error {
	if why := n.restarting.Load(); why != nil {
		return *why
	}
	return n.current.Load().Ready()
}

// Warning returns what is wrong with a node that is ready, such as an expired certificate, or nil.
func (n *Node) Warning() error { return n.current.Load().warning() }

// Seeded returns nil once the cluster has taken or refused the documents that were to
// seed it. With PoliciesFollow, a cluster that never had a document waits for those of the files.
func (n *Node) Seeded() error { return n.current.Load().sources.Seeded() }

// Reload reads the files of [Config.Notify] and [Config.Feeds] again. If one is invalid, the node keeps its earlier
// content. Certificates, gossip keys, geographic databases and followed policies need no call, since the node polls them.
func (n *Node) Reload() error {
	if n.restarting.Load() != nil { // the next instance reads all files
		return nil
	}
	current := n.current.Load()
	return errors.Join(current.watching.Reload(), current.sources.Reload())
}

// ReportCrashes has the Go runtime write the report of a crash to the data directory too, if there is one. By
// that file the next start tells a crash during the first use of a policy version from a kill. It replaces the
// crash output of the whole process, so it is for programs that run one node.
func (n *Node) ReportCrashes() error {
	dir := n.current.Load().storage.Dir
	if dir == nil {
		return nil
	}
	return crashloop.ReportCrashes(dir.ProbationFile())
}

// Close drains the node, answers what it took, leaves the table and stops. It
// returns when nothing of the node runs any more. Calls of clients that are still in flight after
// finishTime are cancelled, which the log says and which is not an error: a client that reads no
// answers must not make a stop fail. If the node cannot leave the table, for lack of a quorum, it
// stops all the same: its rows move once the others have a leader again.
//
// If ctx ends during Close, the remaining steps are cut short. A ctx that has ended before the call is ignored, because it is
// usually the one that told the program to stop. Each step then has only its own timeout. To stop at once, call [Node.Kill].
// A second Close waits for the first, and returns nil.
func (n *Node) Close(ctx context.Context) error {
	if ctx.Err() != nil {
		ctx = context.WithoutCancel(ctx)
	}
	return n.lastInstance().close(ctx)
}

// Kill stops the node as a crash would: nothing is drained, no peer is told.
func (n *Node) Kill() { n.lastInstance().abort(0) }

// lastInstance ends all restarts, and returns the instance that is left.
func (n *Node) lastInstance() *instance {
	n.stopRestarts()
	n.restarts.Wait()
	return n.current.Load()
}

// Done is closed if the node cannot go on, because one of its servers broke, its log is damaged, another
// node has its id or its cluster was recovered without it: Err says why, and Close is still to be called.
func (n *Node) Done() <-chan struct{} { return n.broken }

// Err returns why the node cannot go on, nil while it can.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// fail ends Done: the node cannot go on, and err says why.
func (n *Node) fail(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err == nil {
		n.err = err
		close(n.broken)
	}
}
