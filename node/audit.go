package node

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/weir-io/weir/api/admin"
	"github.com/weir-io/weir/internal/security/audit"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// auditFiles returns where the audit log and the access log are written, empty for nowhere. The access log lies
// beside the audit log, or in the data directory if that is a device or a pipe.
func (c *Config) auditFiles() (chain, access string) {
	chain, folder := c.AuditFile, c.DataDir
	switch {
	case chain == "" && folder != "":
		chain = filepath.Join(folder, "audit.jsonl")
	case chain != "" && !audit.IsStream(chain):
		folder = filepath.Dir(chain)
	}
	if folder == "" {
		return chain, ""
	}
	return chain, filepath.Join(folder, "access.jsonl")
}

// makeAudit makes the node's audit log and its access log. It touches no file.
func (n *Node) makeAudit() {
	chain, access := n.cfg.auditFiles()
	cfg := audit.Config{Path: chain, Retention: n.cfg.AuditRetention, Ask: n.askAudit, Clock: n.cfg.Clock, Logger: n.log}
	if n.dir != nil {
		cfg.Mark = filepath.Join(n.cfg.DataDir, "audit.mark")
	}
	n.auditLog = audit.New(cfg)
	if access != "" {
		n.accessLog = audit.NewAccessLog(access, n.cfg.Clock, n.log)
	}
}

// askAudit asks the other members for lines of the audit log.
func (n *Node) askAudit(ctx context.Context, question []byte) (others [][]byte, silent int) {
	c := n.reach.Load()
	if c == nil {
		return nil, 1
	}
	answers, failed := c.Gather(ctx, audit.Topic, question)
	delete(answers, n.self.ID)
	delete(failed, n.self.ID)
	return slices.Collect(maps.Values(answers)), len(failed)
}

// recorder returns what records changes that are no entries of the log.
func (n *Node) recorder() *audit.Recorder {
	return &audit.Recorder{Store: n.store, Access: n.accessLog}
}

// serveAudit serves the audit log to clients, to the other members and as metrics.
func (n *Node) serveAudit() error {
	service := admin.NewAudit(n.auditLog, n.store.AuditHead)
	weirv1.RegisterAuditServer(n.grpc, service)
	service.Mount(n.http)
	n.cluster.Handle(audit.Topic, n.auditLog.Answer)
	return n.cfg.Registry.Register(n.auditLog)
}

// validateAudit reports the settings of the audit log that cannot work.
func (c *Config) validateAudit(bad func(flag, format string, args ...any)) {
	if c.AuditRetention < 0 {
		bad("audit-retention", "%v is negative: give a duration like 400d", c.AuditRetention)
	}
	if info, err := os.Stat(c.AuditFile); err == nil && info.IsDir() {
		bad("audit-file", "%s is a folder: give a file in it, like %s", c.AuditFile, filepath.Join(c.AuditFile, "audit.jsonl"))
	}
	if chain, access := c.auditFiles(); chain != "" && filepath.Clean(chain) == access {
		bad("audit-file", "%s is the name of the access log: give another, like audit.jsonl", c.AuditFile)
	}
}
