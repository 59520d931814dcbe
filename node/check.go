package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/clock"
	"github.com/weir-io/weir/internal/base/netstack"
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
func Check(_ context.Context, cfg Config) (err error) {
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
	errs := []error{err, member.CheckExpected(cfg.ExpectedMembers), cfg.checkHosts(), cfg.checkLogFolders()}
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

// checkLogFolders reports the logs whose folders are unusable. A node creates that of the audit log if it is missing.
func (c *Config) checkLogFolders() error {
	var errs []error
	if _, err := os.Stat(c.AuditFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		errs = append(errs, fmt.Errorf("--audit-file: %w", err))
	}
	folder := filepath.Dir(c.DecisionLog)
	isDataDir := c.DataDir != "" && folder == filepath.Clean(c.DataDir) // a node creates that too
	if info, err := os.Stat(folder); !isDataDir && (err != nil || !info.IsDir()) {
		errs = append(errs, fmt.Errorf("--decision-log: there is no folder %s: create it, or give another file", folder))
	}
	return errors.Join(errs...)
}

// checkHosts reports the listeners that share an address, or whose hosts are not this machine's. It binds a free port of each.
func (c *Config) checkHosts() error {
	var errs []error
	flags := map[string]string{} // by their addresses
	for _, l := range append(c.listeners(), listener{"region-addr", c.RegionAddr}, listener{"debug-addr", c.DebugAddr}) {
		host, port, err := net.SplitHostPort(l.addr)
		if _, isSocket := listen.Socket(l.addr); isSocket || err != nil { // Validate has refused what is malformed
			continue
		}
		if other := flags[l.addr]; other != "" && port != "0" {
			errs = append(errs, fmt.Errorf("--%s: %s is also the address of --%s: give another port", l.flag, l.addr, other))
		}
		flags[l.addr] = l.flag
		bound, err := netstack.Listen("tcp", net.JoinHostPort(host, "0"))
		if err == nil {
			err = bound.Close()
		}
		if err != nil {
			errs = append(errs, taken(l.flag, l.addr, err))
		}
	}
	return errors.Join(errs...)
}
