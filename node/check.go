package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/cluster/gossip"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/file/jsonlog"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/source/follow"
	"github.com/weir-io/weir/internal/storage/dirfiles"
	"github.com/weir-io/weir/internal/storage/snapshot/location"
	"github.com/weir-io/weir/internal/watch/notify"
	"github.com/weir-io/weir/internal/watch/tracing"
	"github.com/weir-io/weir/node/internal/subsystem/member"
	"github.com/weir-io/weir/node/internal/subsystem/security"
	"github.com/weir-io/weir/node/internal/subsystem/sources"
	"github.com/weir-io/weir/node/internal/subsystem/storage"
)

// Check returns what would keep a node with these settings from starting, as far as that can be told beside a node that
// runs. It validates the settings, reads the files that they name, and compares the id and the keys with the data
// directory's. It writes nothing, takes no lock, binds nothing, and calls no other machine but a name server.
func Check(ctx context.Context, cfg Config) (err error) {
	if err := cfg.Validate(); err != nil {
		return err
	}
	cfg.Clock, cfg.Registry = clock.NewSystem(), prometheus.NewRegistry()
	kept, err := openStateless(&cfg)
	if err != nil {
		return err
	}
	n := &instance{cfg: cfg, log: cfg.Logger, metrics: &registry{shared: cfg.Registry}, kept: kept}
	if n.log == nil {
		n.log = slog.New(slog.DiscardHandler)
	}
	if n.security, err = security.Open(n.securityConfig()); err != nil {
		return err
	}
	defer n.security.Close()
	id, err := storage.Check(n.storageConfig())
	if err == nil {
		id, err = n.chooseID(id)
	}
	if err == nil {
		err = n.checkAdvertised(ctx, id)
	}
	errs := []error{err, member.CheckExpected(cfg.ExpectedMembers), cfg.checkListeners(), cfg.checkLogs(), cfg.checkPlaces(), cfg.checkTracing(ctx)}
	if n.sources, err = sources.Open(n.sourcesConfig()); err == nil {
		err = n.sources.Close()
	}
	if err == nil && cfg.PoliciesFollow { // a node starts with invalid files, but does not apply them
		err = follow.CheckPolicies(cfg.Policies)
	}
	errs = append(errs, err)
	if cfg.Notify != "" {
		if _, err := notify.ReadReceivers(cfg.Notify); err != nil {
			errs = append(errs, fmt.Errorf("--notify: %w", err))
		}
	}
	return errors.Join(errs...)
}

// checkLogs reports the logs that cannot be written. A node creates the folder of the audit log if it is missing.
func (c *Config) checkLogs() error {
	var errs []error
	if c.AuditFile != "" && !audit.IsStream(c.AuditFile) {
		if err := dirfiles.CheckCreatable(filepath.Dir(c.AuditFile)); err != nil {
			errs = append(errs, fmt.Errorf("--audit-file: %w", err))
		}
	}
	if err := c.checkDecisionLog(); err != nil {
		errs = append(errs, fmt.Errorf("--decision-log: %w", err))
	}
	return errors.Join(errs...)
}

func (c *Config) checkDecisionLog() error {
	if c.DecisionLog == "" || jsonlog.IsStandardOutput(c.DecisionLog) {
		return nil
	}
	switch info, err := os.Stat(c.DecisionLog); {
	case errors.Is(err, fs.ErrNotExist):
		return c.checkFolderOf(c.DecisionLog)
	case err != nil:
		return err
	case info.IsDir():
		return fmt.Errorf("%s is a folder: give a file in it", c.DecisionLog)
	}
	return dirfiles.MayWrite(c.DecisionLog)
}

// checkTracing reports what is wrong with the exporter of traces, which reads the environment too. It sends nothing.
func (c *Config) checkTracing(ctx context.Context) error {
	if c.OTLPEndpoint == "" {
		return nil
	}
	tracer, err := tracing.New(ctx, tracing.Config{Endpoint: c.OTLPEndpoint, Metrics: c.Registry, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return fmt.Errorf("--otlp-endpoint: %w", err)
	}
	return tracer.Close(ctx)
}

// checkPlaces reports a folder of snapshots and files of seeds that cannot be used. A node starts with those, but then saves no
// snapshot or finds no member.
func (c *Config) checkPlaces() error {
	var errs []error
	if at, _ := location.Parse(c.Snapshot); strings.HasPrefix(at.String(), "file:") { // Validate has seen any error
		if err := dirfiles.CheckCreatable(strings.TrimPrefix(at.String(), "file:")); err != nil {
			errs = append(errs, fmt.Errorf("--snapshot: %w", err))
		}
	}
	for _, seed := range c.Join {
		if path, isFile := strings.CutPrefix(seed, "file:"); isFile {
			if err := checkSeedFile(path); err != nil {
				errs = append(errs, fmt.Errorf("--join: %w", err))
			}
		}
	}
	return errors.Join(errs...)
}

func checkSeedFile(path string) error {
	text, err := smallfile.Read(path)
	if err != nil {
		return err
	}
	for i, line := range strings.Split(string(text), "\n") {
		seed, _, _ := strings.Cut(line, "#")
		seed = strings.TrimSpace(seed)
		if err := gossip.ValidSeed(seed); seed != "" && err != nil {
			return fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
	}
	return nil
}
