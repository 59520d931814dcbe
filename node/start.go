package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/node/internal/subsystem/member"
	"github.com/weir-io/weir/node/internal/subsystem/regions"
	"github.com/weir-io/weir/node/internal/subsystem/security"
	"github.com/weir-io/weir/node/internal/subsystem/sources"
	"github.com/weir-io/weir/node/internal/subsystem/storage"
	"github.com/weir-io/weir/node/internal/subsystem/watching"
	"github.com/weir-io/weir/ring"
)

// start builds and starts the parts of the node, the lower ones first. If it fails, abort closes the parts that were built.
func (n *instance) start(ctx context.Context, system *clock.System) (err error) {
	self, err := n.openFiles()
	if err != nil {
		return err
	}
	var bound listeners
	defer func() {
		if err != nil {
			bound.close()
		}
	}()
	if err := n.bind(&bound, self); err != nil {
		return err
	}
	if err := n.advertise(ctx, &self); err != nil {
		return err
	}
	if n.watching, err = watching.Open(ctx, n.watchingConfig(self.ID)); err != nil {
		return err
	}
	if n.member, err = member.Open(n.memberConfig(self, &bound, system)); err != nil {
		return err
	}
	n.regions = regions.Open(n.regionsConfig(&bound), n.member)
	if err := n.attach(); err != nil {
		return err
	}
	if err := n.member.Start(); err != nil {
		return err
	}
	n.security.Start()
	if err := n.makeServers(&bound); err != nil {
		return err
	}
	n.started.Store(true)
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("start: %w", err)
	}
	return n.serve()
}

// openFiles opens the subsystems that only need files, and returns who the node is. Certificates come before the data
// directory, which keeps the first id that it is opened with.
func (n *instance) openFiles() (self ring.Member, err error) {
	if n.security, err = security.Open(n.securityConfig()); err != nil {
		return self, err
	}
	if n.sources, err = sources.Open(n.sourcesConfig()); err != nil {
		return self, err
	}
	if n.storage, err = storage.Open(n.storageConfig()); err != nil {
		return self, err
	}
	id, err := n.chooseID(n.storage.NodeID())
	if err != nil {
		return self, err
	}
	boot, err := n.storage.Claim(id)
	return ring.Member{ID: id, Boot: boot, Zone: n.cfg.Zone, State: ring.Up}, err
}

// chooseID returns the node's id: the given one, that of its certificate, or the host name.
func (n *instance) chooseID(given string) (string, error) {
	id, err := n.security.CertifiedID(given)
	if err == nil && id == "" {
		return hostID()
	}
	return id, err
}

// attach connects the other subsystems to the member.
func (n *instance) attach() error {
	dir := statefile.Dir{Path: n.cfg.DataDir, Keys: n.storage.Keys, Logger: n.log}
	if err := errors.Join(n.storage.Attach(n.member), n.security.Attach(n.member), n.sources.Attach(n.member, dir)); err != nil {
		return err
	}
	return errors.Join(n.watching.Attach(n.member, n.security.Recorder), n.regions.Attach(n.member, n.security.Recorder))
}

// serve joins the cluster, brings saved counts back, and begins to answer clients.
func (n *instance) serve() error {
	if err := n.member.Cluster.Start(); err != nil {
		return taken("gossip-addr", n.cfg.GossipAddr, err)
	}
	n.addr.Gossip = n.member.Cluster.GossipAddr()
	n.storage.Start()
	for _, s := range n.servers {
		if s.listener != nil {
			n.wg.Go(func() { n.served(s.Serve(n.security.Secured(s.listener, s.protocol))) })
		}
	}
	if n.cfg.Stateless && n.cfg.unguarded() && n.cfg.Auth == "" && n.security.Certs.ServesClients() {
		n.log.Warn("this node has a certificate, but other machines can call it without credentials: give --oidc-issuer, "+
			"or --auth off if that is meant", condition.UntilRestart)
	}
	if _, lacksKeys := n.cfg.exposedWithoutKeys(); lacksKeys {
		n.log.Warn("this stateless cluster has no secret, so it merges with any other that it meets: "+
			"give each service and environment its own --gossip-keys", condition.UntilRestart, condition.Note)
	}
	n.log.Info("node started", "node", n.ID(), "boot", n.member.Self.Boot,
		"grpc", n.addr.GRPC, "http", n.addr.HTTP, "peers", n.addr.Peer, "gossip", n.addr.Gossip)
	return nil
}
