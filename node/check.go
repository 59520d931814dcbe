package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/clock"
	"github.com/weir-io/weir/internal/subsystem/member"
	"github.com/weir-io/weir/internal/subsystem/security"
	"github.com/weir-io/weir/internal/subsystem/sources"
	"github.com/weir-io/weir/internal/subsystem/storage"
	"github.com/weir-io/weir/internal/watch/notify"
	"github.com/weir-io/weir/listen"
)

// Check returns what would keep a node with these settings from starting, as far as that can be told beside a node that
// runs. It validates the settings, reads the files that they name, and compares the id and the keys with the data
// directory's. It writes nothing, takes no lock, binds none of the node's ports, and calls no other machine.
func Check(ctx context.Context, cfg Config) (err error) {
	if err := cfg.Validate(); err != nil {
		return err
	}
	cfg.Clock, cfg.Registry = clock.NewSystem(), prometheus.NewRegistry()
	n := &Node{cfg: cfg, log: cfg.Logger}
	if n.log == nil {
		n.log = slog.New(slog.DiscardHandler)
	}
	if n.security, err = security.Open(n.securityConfig()); err != nil {
		return err
	}
	defer n.security.Close()
	id, err := storage.Check(n.storageConfig())
	if err == nil {
		_, err = n.security.CertifiedID(id)
	}
	errs := []error{err, member.CheckExpected(cfg.ExpectedMembers), cfg.checkHosts(ctx)}
	if n.sources, err = sources.Open(n.sourcesConfig()); err == nil {
		err = n.sources.Close()
	}
	errs = append(errs, err)
	if cfg.Notify != "" {
		if _, err := notify.ReadReceivers(cfg.Notify); err != nil {
			errs = append(errs, fmt.Errorf("--notify: %w", err))
		}
	}
	return errors.Join(errs...)
}

// checkHosts reports the listeners whose hosts are not this machine's. It binds a free port of each.
func (c *Config) checkHosts(ctx context.Context) error {
	var errs []error
	for _, l := range append(c.listeners(), listener{"region-addr", c.RegionAddr}, listener{"debug-addr", c.DebugAddr}) {
		host, _, err := net.SplitHostPort(l.addr)
		if _, isSocket := listen.Socket(l.addr); isSocket || err != nil { // Validate has refused what is malformed
			continue
		}
		bound, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(host, "0"))
		if err == nil {
			err = bound.Close()
		}
		if err != nil {
			errs = append(errs, taken(l.flag, l.addr, err))
		}
	}
	return errors.Join(errs...)
}
