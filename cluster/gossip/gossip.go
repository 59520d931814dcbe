package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/time/rate"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/membership/stateless"
	"github.com/weir-io/weir/internal/security/keyring"
)

// Timings of gossip. A killed node is declared dead after 1.3 to 2 s. With shorter timings, live
// nodes are declared dead on a busy machine.
const (
	gossipEvery    = 100 * time.Millisecond
	probeEvery     = 300 * time.Millisecond
	probeTimeout   = 150 * time.Millisecond
	pushPullEvery  = 5 * time.Second
	gossipTCP      = 2 * time.Second // a dial, and one push and pull
	reclaimAfter   = 5 * time.Second // a dead node's name may come back at another address
	publishTimeout = time.Second
	lookupTimeout  = 2 * time.Second
	foreignMemory  = 3 * rejoinEvery // after nodes of another cluster were met
)

// A Config holds a node's identity and the seeds through which it finds other nodes.
type Config struct {
	Self      nodeinfo.Info // State unused
	Bind      string        // host:port, tcp and udp; port 0 picks one
	Advertise string        // host that others dial; "" = the bound one
	Join      []string      // seeds: see ValidSeed
	Resolver  *net.Resolver // looks their names up; nil = the system's
	Changed   func()        // called after every change of Alive; must not block or call the Gossip back
	// Ends is called once if this process must end, because another node with its id lives. It
	// must not block or call the Gossip back.
	Ends func(why error)
	// Met is called with the id of another cluster whenever one of its nodes is met. It must not block or call
	// the Gossip back. May be nil.
	Met func(clusterID string)
	// CannotDial is called with a live node that a seed has listed, whenever its advertised address cannot be dialled. It must
	// not block. May be nil.
	CannotDial func(nodeinfo.Info)
	Logger     *slog.Logger // nil = discard
	// Keys returns at least one key: the first encrypts, and all decrypt. It is called for every message, and must
	// not block. nil = nothing is encrypted.
	Keys func() []keyring.Key
}

// A memberList is a [memberlist.Memberlist]. With that type in a field, Go would compile its generic B-tree again in
// every package that can reach a Gossip.
type memberList interface {
	Join(addrs []string) (int, error)
	Ping(name string, addr net.Addr) (time.Duration, error)
	UpdateNode(timeout time.Duration) error
	Leave(timeout time.Duration) error
	Shutdown() error
}

// A Gossip knows which nodes live. memberlist detects them; all that it reports is copied at once,
// since it goes on changing what it hands out.
type Gossip struct {
	cfg  Config
	log  *slog.Logger
	name string // in gossip
	own  string // gossip address that others dial
	net  *network
	list memberList

	ctx     context.Context // ends when close begins
	stop    context.CancelFunc
	wg      sync.WaitGroup // the loops of Start
	publish chan struct{}  // self has changed; room for one
	suspect chan struct{}  // several processes may have one id; room for one
	alone   chan struct{}  // a node was lost, maybe the last; room for one

	searched atomic.Bool // every seed was tried once
	misled   atomic.Bool // in the newest round, seeds led to another cluster and none to this node's

	turn   sync.Mutex // held while leaving or closing: memberlist panics if both happen at once
	closed bool       // guarded by turn

	foreign *slog.Logger // for lines about nodes of other clusters, which come again and again
	// repeated is for lines that come with each probe.
	repeated *slog.Logger
	// lostProbes has a token for each UDP probe that may fail without a warning, as when a peer pauses.
	lostProbes *rate.Limiter

	mu          sync.Mutex           // never held while memberlist is called, which calls back under its lock
	self        nodeinfo.Info        // guarded by mu
	meta        []byte               // guarded by mu; self as it is published
	seen        map[string]heard     // guarded by mu; live processes by gossip name, without this one
	known       map[string]lastKnown // guarded by mu; where nodes were last, by id
	seeds       map[string]bool      // guarded by mu; their addresses, as they were looked up last
	clash       error                // guarded by mu; another live node has this id and comes first
	answers     int                  // guarded by mu; of that one
	foreignErr  error                // guarded by mu; nodes of another cluster were met
	met         time.Time            // guarded by mu; when that was
	invitations                      // guarded by mu
	probing                          // guarded by mu
	left        bool                 // guarded by mu

	// Timers of memberlist outlive its shutdown and call back: not after Close has returned.
	calls sync.RWMutex // read-locked by every call back
	over  bool         // guarded by calls
}

// A heard node is one process that is alive.
type heard struct {
	nodeinfo.Info
	addr   string // of its gossip
	missed int    // questions in a row that it did not answer, while another process has its id
}

// Start binds gossip's port and begins to look for the seeds. The error wraps
// syscall.EADDRINUSE if the port is taken.
func Start(cfg Config) (*Gossip, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Changed == nil {
		cfg.Changed = func() {}
	}
	if cfg.Ends == nil {
		cfg.Ends = func(error) {}
	}
	if cfg.Met == nil {
		cfg.Met = func(string) {}
	}
	g := &Gossip{
		cfg: cfg, log: cfg.Logger, name: nodeinfo.Name(cfg.Self.Process()), self: cfg.Self,
		publish: make(chan struct{}, 1), suspect: make(chan struct{}, 1), alone: make(chan struct{}, 1),
		seen: make(map[string]heard), known: make(map[string]lastKnown),
		foreign: slog.New(collapse.New(cfg.Logger.Handler(), "cluster")), repeated: slog.New(collapse.New(cfg.Logger.Handler())),
		lostProbes: rate.NewLimiter(rate.Every(10*time.Second), 5),
	}
	g.invitations = invitations{
		invited: map[string]time.Time{}, refused: map[string]time.Time{}, founders: map[string]uint64{},
		downSeeds: map[string]bool{}, seedless: len(cfg.Join) == 0,
	}
	g.callers = map[string]time.Time{}
	g.self.State = 0
	if err := nodeinfo.Validate(&g.self); err != nil {
		return nil, fmt.Errorf("start gossip: %w", err)
	}
	var err error
	if g.meta, err = nodeinfo.Encode(&g.self); err != nil {
		return nil, fmt.Errorf("start gossip: %w", err)
	}
	lookup, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	if g.net, err = openNetwork(lookup, cfg.Bind, cfg.Advertise, cfg.Keys, g.log); err != nil {
		return nil, err
	}
	g.own = net.JoinHostPort(g.net.advertise.String(), strconv.Itoa(g.net.port()))
	boot := stateless.Boot{ID: cfg.Self.ID, Number: uint64(cfg.Self.Boot)}
	g.status = stateless.Status{Boot: boot, Phase: stateless.Fresh, Founder: boot, Addr: g.own}
	g.net.serveProbe = g.serveProbe // memberlist reads no stream before it is created
	<-clock.Beat(gossipEvery)       // memberlist's tickers start now, and so wake the process together with its other loops
	if g.list, err = memberlist.Create(g.settings()); err != nil {
		return nil, errors.Join(fmt.Errorf("start gossip: %w", err), g.net.Shutdown())
	}
	g.ctx, g.stop = context.WithCancel(context.Background())
	g.wg.Go(g.publishAll)
	g.wg.Go(g.rejoinAll)
	g.wg.Go(g.watchNames)
	return g, nil
}

func (g *Gossip) settings() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport = g.name, g.net
	c.BindPort, c.AdvertisePort = g.net.port(), g.net.port()
	c.ProbeInterval, c.ProbeTimeout = probeEvery, probeTimeout
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = 3, 2
	c.GossipInterval, c.PushPullInterval, c.TCPTimeout = gossipEvery, pushPullEvery, gossipTCP
	c.DeadNodeReclaimTime = reclaimAfter
	c.EnableCompression = false // see stream and plainDatagram
	if g.cfg.Keys != nil {
		c.UDPBufferSize -= sealOverhead
	}
	d := (*delegate)(g)
	c.Delegate, c.Events, c.Alive, c.Merge = d, d, d, d
	c.Logger = log.New(libraryLog{g}, "", 0)
	return c
}

// Addr returns the bound host:port.
func (g *Gossip) Addr() string { return g.net.listener.Addr().String() }

// Alive returns the live nodes by id, this one included. If several processes have one id, one of
// them counts: see Find. As long as this node has no cluster, it may see nodes of several, and one of
// each counts. If seeds belong to clusters, it sees no others: see [Gossip.Searched].
func (g *Gossip) Alive() []nodeinfo.Info {
	g.mu.Lock()
	defer g.mu.Unlock()
	byID := map[string][]heard{}
	for _, h := range g.visibleLocked() {
		if h.ID != g.self.ID {
			byID[h.ID] = append(byID[h.ID], h)
		}
	}
	nodes := []nodeinfo.Info{g.self}
	for _, processes := range byID {
		h, _ := holder(processes)
		nodes = append(nodes, h.Info)
		for { // those of further clusters
			processes = slices.DeleteFunc(processes, func(p heard) bool { return p.ClusterID == "" || p.ClusterID == h.ClusterID })
			if h.ClusterID == "" || len(processes) == 0 {
				break
			}
			h, _ = holder(processes)
			nodes = append(nodes, h.Info)
		}
	}
	slices.SortFunc(nodes, func(a, b nodeinfo.Info) int { return cmp.Or(strings.Compare(a.ID, b.ID), cmp.Compare(a.Boot, b.Boot)) })
	return nodes
}

// visibleLocked returns the live processes that count, without this one. A cluster dials the addresses
// of its lost members, which another node may have by now. So if this node has no cluster and some of its
// seeds have one, members of other clusters do not count. A node that takes part in founding sees
// all: its own cluster need not be that of a seed. g.mu is held.
func (g *Gossip) visibleLocked() []heard {
	all := slices.Collect(maps.Values(g.seen))
	if g.self.ClusterID != "" || g.self.Founders != 0 || g.self.Stateless {
		return all
	}
	seeded := map[string]bool{}
	for _, h := range all {
		named := time.Since(g.invited[clusterOf(&h.Info)]) < seededFor
		if h.ClusterID != "" && (named || g.isOtherSeedLocked(h.addr)) {
			seeded[h.ClusterID] = true
		}
	}
	return slices.DeleteFunc(all, func(h heard) bool { return len(seeded) > 0 && h.ClusterID != "" && !seeded[h.ClusterID] })
}

// Find returns a live node by its id. If several processes have that, it is one of the cluster's
// before others, and the first that answers: none takes the place of an earlier one that lives.
func (g *Gossip) Find(id string) (nodeinfo.Info, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if id == g.self.ID {
		return g.self, true
	}
	h, ok := holder(g.processesLocked(id))
	return h.Info, ok
}

// Has reports whether a node that lives, or lived lately, has an address.
func (g *Gossip) Has(a netip.Addr) bool {
	has := func(addr string) bool {
		host, err := netip.ParseAddrPort(addr)
		return err == nil && host.Addr().Unmap() == a
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, k := range g.known {
		if has(k.addr) {
			return true
		}
	}
	return false
}

// Update changes what this node tells of itself. Its id and boot stay.
func (g *Gossip) Update(change func(self *nodeinfo.Info)) {
	g.mu.Lock()
	self := g.self
	change(&self)
	self.ID, self.Boot, self.State = g.self.ID, g.self.Boot, 0
	if self == g.self {
		g.mu.Unlock()
		return
	}
	meta, err := nodeinfo.Encode(&self)
	if err == nil {
		g.self, g.meta = self, meta
		maps.DeleteFunc(g.seen, func(_ string, h heard) bool { return g.foreignLocked(&h.Info) })
	}
	g.mu.Unlock()
	if err != nil {
		g.log.Error("gossip cannot publish this node's metadata", "err", err, condition.Until(g))
		return
	}
	condition.End(g.log, g)
	broadcast.Notify(g.publish)
	g.cfg.Changed()
}

// Leave tells the others that this node goes, until timeout. Nothing is published or
// joined any more.
func (g *Gossip) Leave(timeout time.Duration) error {
	g.turn.Lock()
	defer g.turn.Unlock()
	if g.closed {
		return nil
	}
	g.mu.Lock()
	g.left = true
	g.mu.Unlock()
	if err := g.list.Leave(timeout); err != nil {
		return fmt.Errorf("leave gossip: %w", err)
	}
	return nil
}

// Close stops gossip without notifying other nodes and waits for the loops. It may be called again.
func (g *Gossip) Close() {
	g.turn.Lock()
	defer g.turn.Unlock()
	if g.closed {
		return
	}
	g.closed = true
	g.stop()
	if err := g.list.Shutdown(); err != nil { // closes g.net, which ends every join under way
		g.log.Debug("gossip shutdown", "err", err)
	}
	g.wg.Wait()
	g.calls.Lock()
	g.over = true
	g.calls.Unlock()
}

// begin keeps Close waiting until done is called. It reports false once Close is over.
func (g *Gossip) begin() (done func(), ok bool) {
	g.calls.RLock()
	if g.over {
		g.calls.RUnlock()
		return nil, false
	}
	return g.calls.RUnlock, true
}

// publishAll publishes what Update changed.
func (g *Gossip) publishAll() {
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.publish:
		}
		if g.hasLeft() {
			continue
		}
		// An update that is not sent in time goes with the next push and pull.
		if err := g.list.UpdateNode(publishTimeout); err != nil {
			g.log.Debug("gossip update", "err", err)
		}
	}
}

func (g *Gossip) hasLeft() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.left
}
