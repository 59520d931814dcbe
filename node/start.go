package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/weir-io/weir/api/admin"
	"github.com/weir-io/weir/api/admission"
	"github.com/weir-io/weir/api/decide"
	"github.com/weir-io/weir/api/envoy"
	"github.com/weir-io/weir/api/grpcapi"
	"github.com/weir-io/weir/api/httpapi"
	"github.com/weir-io/weir/api/openapi"
	"github.com/weir-io/weir/api/resp"
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster"
	"github.com/weir-io/weir/cluster/core/event"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/collapse"
	"github.com/weir-io/weir/geo"
	"github.com/weir-io/weir/internal/frontend/authapi"
	"github.com/weir-io/weir/internal/frontend/gubernator"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/listen"
	"github.com/weir-io/weir/policy"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/datadir"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
	"github.com/weir-io/weir/rollout"
)

// rightsShare is the part of the bucket memory that is kept for what the node admits on
// its rights while owners are out of reach: one in twenty.
const rightsShare = 20

// start makes the parts of the node, the lower ones first. If it fails, Kill takes down the parts
// that were made.
func (n *Node) start(ctx context.Context) error {
	if err := n.readReceivers(); err != nil {
		return err
	}
	if err := n.readFeeds(); err != nil {
		return err
	}
	if err := n.openCerts(); err != nil {
		return err
	}
	if err := n.openDir(); err != nil {
		return err
	}
	grpcListener, httpListener, err := n.bind()
	if err != nil {
		return err
	}
	unserved := []net.Listener{grpcListener, httpListener}
	var respListener net.Listener // nil = off
	defer func() {
		for _, l := range unserved {
			_ = l.Close() // nothing came in yet
		}
	}()
	if n.cfg.RESPAddr != "" {
		if respListener, err = n.bindClients("resp-addr", n.cfg.RESPAddr); err != nil {
			return err
		}
		unserved, n.addr.RESP = append(unserved, respListener), listen.Addr(respListener)
	}
	if err := n.identify(); err != nil {
		return err
	}
	if err := n.openTracer(ctx); err != nil {
		return err
	}
	n.makeAudit()
	if err := n.openDecisionLog(); err != nil {
		return err
	}
	if err := n.openLog(); err != nil {
		return err
	}
	n.auditLog.Start() // only now: a directory that the log refuses is left as it is
	if err := n.makeCluster(); err != nil {
		return err
	}
	if err := n.makeFollower(); err != nil {
		return err
	}
	if err := n.makeRegulator(); err != nil {
		return err
	}
	n.makeLogin()
	if err := n.makeServers(); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("start: %w", err)
	}
	if err := n.cluster.Start(); err != nil {
		return taken("gossip-addr", n.cfg.GossipAddr, err)
	}
	n.addr.Gossip = n.cluster.GossipAddr()
	n.startSnapshots()
	unserved = nil
	n.wg.Go(func() { n.served(n.grpc.Serve(n.secured(grpcListener, certs.GRPC))) })
	n.wg.Go(func() { n.served(n.http.Serve(n.secured(httpListener, certs.HTTP))) })
	if respListener != nil {
		n.wg.Go(func() { n.served(n.resp.Serve(n.secured(respListener, certs.RESP))) })
	}
	n.log.Info("node started", "node", n.self.ID, "boot", n.self.Boot, "grpc", n.addr.GRPC, "http", n.addr.HTTP, "peers", n.addr.Peer, "gossip", n.addr.Gossip)
	return nil
}

// openDir opens the data directory and settles the node's id.
func (n *Node) openDir() error {
	var err error
	if n.dataKeys, err = seal.Load(n.cfg.DataKey); err != nil {
		return err
	}
	n.self = ring.Member{ID: n.cfg.NodeID, Zone: n.cfg.Zone, State: ring.Up}
	if n.cfg.DataDir != "" {
		dir, err := datadir.OpenSealed(n.cfg.DataDir, n.cfg.NodeID, n.dataKeys)
		if err != nil {
			return fmt.Errorf("--data-dir: %w", err)
		}
		n.dir, n.self.ID = dir, dir.NodeID()
	}
	if n.self.ID, err = n.certifiedID(n.self.ID); err != nil {
		return err
	}
	if n.self.ID == "" {
		id, err := hostID()
		if err != nil {
			return err
		}
		n.self.ID = id
	}
	if n.dir == nil {
		n.self.Boot = ring.Boot(time.Now().UnixMicro()) //nolint:forbidigo // no date: a number that rises from process to process
		return nil
	}
	n.self.Boot = ring.Boot(n.dir.Boot())
	if err := n.dir.SetNodeID(n.self.ID); err != nil {
		return fmt.Errorf("--data-dir: %w", err)
	}
	return nil
}

// bind binds the listeners of clients and peers.
func (n *Node) bind() (grpc, http net.Listener, err error) {
	if grpc, err = n.bindClients("grpc-addr", n.cfg.GRPCAddr); err != nil {
		return nil, nil, err
	}
	if http, err = n.bindClients("http-addr", n.cfg.HTTPAddr); err != nil {
		return nil, nil, errors.Join(err, grpc.Close())
	}
	n.identity = &peer.Identity{
		Process: event.Process{ID: n.self.ID, Boot: n.self.Boot}, ClusterID: n.clusterName, Refuse: n.refuse, Met: n.met, TLS: n.certs,
		Member: func(a netip.Addr) bool {
			c := n.reach.Load()
			return c != nil && c.IsMember(a)
		},
		Logger: slog.New(collapse.New(n.log.Handler(), "peer", "reason")),
	}
	if n.peers, err = peer.Listen(n.cfg.PeerAddr, n.identity); err != nil {
		return nil, nil, errors.Join(taken("peer-addr", n.cfg.PeerAddr, err), grpc.Close(), http.Close())
	}
	n.addr.GRPC, n.addr.HTTP, n.addr.Peer = listen.Addr(grpc), listen.Addr(http), n.peers.Addr().String()
	return grpc, http, nil
}

// identify works out what others dial for this node.
func (n *Node) identify() error {
	for _, a := range []struct {
		bound string
		dial  *string
	}{{n.addr.Peer, &n.self.PeerAddr}, {n.addr.GRPC, &n.self.GRPCAddr}, {n.addr.HTTP, &n.self.HTTPAddr}} {
		if _, ok := listen.Socket(a.bound); ok {
			continue // no other machine reaches it
		}
		host, err := advertised(n.cfg.Advertise, a.bound)
		if err != nil {
			return err
		}
		*a.dial = dialled(host, a.bound)
	}
	return nil
}

// refuse returns why another process may not connect. While the node starts it knows nothing
// about the others.
func (n *Node) refuse(c peer.Caller) error {
	if cluster := n.reach.Load(); cluster != nil {
		return cluster.Refuse(c)
	}
	return errors.New("the node is starting")
}

// openLog opens the replicated log on the data directory.
func (n *Node) openLog() (err error) {
	n.store, err = policystore.Open(policystore.Config{
		NodeID: n.self.ID, Boot: n.self.Boot, Dir: n.dir, Layer: n.peers.Raft(n.self.PeerAddr), Clock: n.cfg.Clock, Log: n.log,
		Snapshots: n.cfg.Snapshot != "" || n.dir != nil && !n.cfg.NoLocalCopy, OnTable: n.tables.apply, OnDamage: n.fail,
		Audit: n.auditLog, TerseAudit: n.cfg.DataKey != "", OnEvent: n.noteEvent, Followed: n.followed,
		OnLead: func() {
			if c := n.reach.Load(); c != nil {
				c.LeadTaken()
			}
		},
		Forward: func(ctx context.Context, leader string, entry []byte) ([]byte, error) {
			if c := n.reach.Load(); c != nil {
				return c.Propose(ctx, leader, entry)
			}
			return nil, errors.New("the node is starting")
		},
		Kinds: func() map[string]uint64 {
			if c := n.reach.Load(); c != nil {
				return c.Kinds()
			}
			return nil
		},
		Protocol: func() uint32 {
			if c := n.reach.Load(); c != nil {
				return c.Protocol()
			}
			return 0
		},
		Abstains: func(id string) (emptied, resigned bool) {
			if c := n.reach.Load(); c != nil {
				return c.Abstains(id)
			}
			return false, false
		},
		Address: func(id string) string {
			if c := n.reach.Load(); c != nil {
				return c.PeerAddr(id)
			}
			return ""
		},
	})
	if err != nil {
		return err
	}
	n.opened.Store(n.store)
	return nil
}

// makeCluster makes the node's part of the cluster, which routes by the log's tables from
// now on.
func (n *Node) makeCluster() (err error) {
	var seed [8]byte
	if _, err := rand.Read(seed[:]); err != nil {
		return fmt.Errorf("make a seed for receipts: %w", err)
	}
	rights := n.cfg.BucketMemory / rightsShare
	n.buckets = bucket.NewStore(bucket.Config{Memory: n.cfg.BucketMemory - rights, Seed: binary.BigEndian.Uint64(seed[:])})
	n.buckets.SetInForce(func() bucket.InForce { return n.store.Policies().InForce() })
	if err := n.openSnapshots(); err != nil {
		return err
	}
	gossipKeys, err := n.openGossipKeys()
	if err != nil {
		return err
	}
	n.cluster, err = cluster.New(cluster.Config{
		Self: n.self, Durable: n.dir != nil, GossipAddr: n.cfg.GossipAddr, Advertise: n.cfg.Advertise, Join: n.cfg.Join,
		Expect: n.cfg.expect(), Voters: n.cfg.Voters, ForwardTimeout: n.cfg.ForwardTimeout, GossipKeys: gossipKeys,
		Store:         n.buckets,
		OverlayMemory: rights,
		Clock:         n.cfg.Clock, Identity: n.identity, Listener: n.peers,
		Log: n.store, Quorum: n.store, Founder: namedLog{n.store}, Proposer: n.store,
		SnapshotLag: n.snapshotLag(), Version: n.cfg.Version,
		Policies: n.policies,
		Ends:     n.fail,
		Metrics:  n.cfg.Registry, Logger: n.log, Tracer: n.clusterTracer(),
	})
	if err != nil {
		return err
	}
	if err := n.openLocalCopy(); err != nil {
		return err
	}
	n.tables.connect(n.cluster)
	n.reach.Store(n.cluster)
	return nil
}

// openGeography opens the databases that say where clients are; nil for none.
func (n *Node) openGeography() (policy.Geography, error) {
	if len(n.cfg.GeoDB) == 0 {
		return nil, nil
	}
	var err error
	if n.places, err = geo.Open(n.cfg.GeoDB, n.log); err != nil {
		return nil, err
	}
	return n.places, nil
}

// makeServers makes the servers of clients over one limiter. A further front end is registered
// with one of them here.
func (n *Node) makeServers() error {
	places, err := n.openGeography()
	if err != nil {
		return err
	}
	observer, err := n.makeWatch()
	if err != nil {
		return err
	}
	l := limiter.New(n.watch.watched(limiter.Config{
		Geography: places, Policies: n.store.Policies, Records: n.records, Decider: n.cluster, Keys: n.cluster, CheckTimeout: n.cfg.CheckTimeout, Clock: n.cfg.Clock,
		InlineLimits: n.cfg.InlineLimits, Signals: n.regulator, Metrics: n.cfg.Registry, Logger: n.log, Protocol: n.cluster.Protocol,
		Distance: n.cluster.CheckTime, Recorder: n.recorder(), Observer: observer, Tracer: n.limiterTracer(), Shed: &n.shed,
	}))
	n.limiter = l
	gate, budget := admission.New(n.answers), admission.NewBudget(n.cfg.RequestMemory)
	budget.Shed = &n.shed
	guard, err := n.makeGuard()
	if err != nil {
		return err
	}
	n.grpc = grpcapi.New(grpcapi.Config{Limiter: l, Gate: gate, Budget: budget, Guard: guard, Tracer: n.tracer, Ready: n.Ready})
	n.http = httpapi.New(httpapi.Config{
		Limiter: l, Gate: gate, Budget: budget, Guard: guard, Tracer: n.tracer, Ready: n.Ready, Warning: n.cluster.Warning,
		Metrics: n.cfg.Registry, Insecure: n.cfg.plaintext(), Unguarded: n.cfg.unguarded(), Hosts: n.cfg.HTTPHosts, Logger: n.log,
		InService: n.inService(),
	})
	n.rollouts = rollout.New(rollout.Config{Store: n.store, Members: n.cluster, Meter: l.Meter(), Clock: n.cfg.Clock, Logger: n.log})
	n.cluster.Handle(geoTopic, n.answerGeo)
	n.cluster.Handle(gossipKeysTopic, n.answerGossipKeys)
	n.admin = admin.New(admin.Config{
		Rollouts: n.rollouts, RotateGossipKeys: n.rotateGossipKeys, Recorder: n.recorder(), Shed: &n.shed,
		NodeID: n.self.ID, Limiter: l, Policies: n.store, Log: n.store, Members: n.cluster, Snapshot: n.store.Policies, Table: n.cluster.Table,
		Clock: n.cfg.Clock, Regulator: n.regulator, WithoutGeo: n.withoutGeo, Export: n.cluster.Export, Cold: n.cluster.Cold,
		Followed: n.files.Check,
	})
	weirv1.RegisterAdminServer(n.grpc, n.admin)
	weirv1.RegisterAuthServer(n.grpc, authapi.New(n.store, n.cfg.Clock))
	n.admin.Mount(n.http)
	if err := n.serveAudit(); err != nil {
		return err
	}
	n.makeAlerts()
	n.serveWatch()
	n.serveDashboard(guard)
	n.http.HandleBodiless(openapi.Path, openapi.Methods())
	n.http.HandleBodiless(decide.Path, decide.New(decide.Config{
		Limiter: l, Gate: gate, Proxies: n.cfg.TrustedProxies, Policies: n.store.Policies, Logger: n.log,
	}).Methods())
	if n.cfg.RESPAddr != "" {
		n.resp = resp.New(resp.Config{Limiter: l, Gate: gate, Budget: budget, Guard: guard, Domain: n.cfg.RESPDomain, Shed: &n.shed})
	}
	rls := envoy.New(envoy.Config{
		Limiter: l, Policies: n.store.Policies, Gate: gate, Headers: n.cfg.EnvoyHeaders, CountRefused: n.cfg.EnvoyCountRefused, Metrics: n.cfg.Registry,
	})
	rls.Register(n.grpc)
	rls.Mount(n.http)
	v1 := gubernator.New(gubernator.Config{
		Limiter: l, Gate: gate, Clock: n.cfg.Clock, InlineLimits: n.cfg.InlineLimits, Zone: gubernator.LocalZone(),
		Ready: n.Ready, Members: func() int { return len(n.cluster.Table().Members) },
	})
	v1.Register(n.grpc)
	v1.Mount(n.http)
	return errors.Join(guard.Complete(), n.register())
}

// served records why a server of clients stopped by itself.
func (n *Node) served(err error) {
	if err == nil {
		return
	}
	n.log.Error("an API server stopped unexpectedly", "err", err)
	n.fail(err)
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

// records returns the clients and lists in force, or nil if there are none: checks then skip their look-up.
func (n *Node) records() policy.Records {
	table := n.store.Records()
	if clients, lists := table.Counts(); clients+lists == 0 {
		return nil
	}
	return table
}
