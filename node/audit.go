package node

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/weir-io/weir/internal/audit"
)

// auditFiles returns where the audit log and the access log are written, empty for nowhere. The access log lies
// beside the audit log, or in the data directory if that is a device or a pipe.
func (c *Config) auditFiles() (chain, access string) {
	chain, folder := c.AuditFile, c.DataDir
	switch info, err := os.Stat(chain); {
	case chain == "" && folder != "":
		chain = filepath.Join(folder, "audit.jsonl")
	case chain != "" && !strings.HasPrefix(chain, "/dev/") && (err != nil || info.Mode().IsRegular()):
		folder = filepath.Dir(chain)
	}
	if folder == "" {
		return chain, ""
	}
	return chain, filepath.Join(folder, "access.jsonl")
}

// openAudit starts the node's access log.
func (n *Node) openAudit() {
	if _, access := n.cfg.auditFiles(); access != "" {
		n.accessLog = audit.NewAccessLog(access, n.cfg.Clock, n.log)
	}
}
