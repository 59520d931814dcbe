package cli

import (
	"fmt"
	"log/slog"
	"os"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/cli/statedir"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/storage/dirfiles"
	"github.com/weir-io/weir/node"
)

// A defaultDir is the data directory of a service whose user has named none.
type defaultDir struct {
	service statedir.Service
	// root holds the folders of all services. If it is "", the state directory does.
	root string
}

// choose returns the folder of a single node. It returns "" for a node on port 0, and for a node of a cluster.
func (d *defaultDir) choose(isSingle bool, log *slog.Logger) (folder string, err error) {
	if d.service.IsTemporary() {
		return "", nil
	}
	roots := []string{d.root}
	if d.root == "" {
		roots, err = statedir.Roots()
	}
	if err == nil {
		folder = d.service.Folder(roots)
	}
	if !isSingle {
		if _, err := os.Stat(folder); err == nil {
			log.Warn("a node of a cluster has no default data directory, so this node leaves behind what it has stored as a single node: "+
				"to go on with that, give it as --data-dir", "data_dir", folder, condition.Event)
		}
		return "", nil
	}
	if err == nil {
		err = dirfiles.CheckCreatable(folder)
	}
	if err != nil {
		return "", fmt.Errorf("the default data directory cannot be written: %w", err)
	}
	return folder, nil
}

// claim records whose the folder of a started node is. d is nil if the user has named the folder.
func (d *defaultDir) claim(folder string, log *slog.Logger) {
	if d == nil || folder == "" {
		return
	}
	if err := d.service.Claim(folder); err != nil {
		log.Warn("the service is not recorded in its data directory, so it may start empty after its policy files or addresses change",
			"data_dir", folder, "err", err, condition.Event)
	}
}

// domainsIn returns the domains of policy files, without "*" if there are others. It returns none for invalid files.
func domainsIn(path string) []string {
	if info, err := os.Stat(path); err != nil || (!info.IsDir() && !info.Mode().IsRegular()) { // a pipe can be read only once
		return nil
	}
	docs, _ := readDocuments(path) // the node reports that
	if domains := ownDomains(docs); len(domains) > 0 || len(docs) == 0 {
		return domains
	}
	return []string{document.Global}
}

// dataDirAdvice follows an error of [defaultDir.choose].
const dataDirAdvice = "give --data-dir a folder that this process may write, or --data-dir= to keep everything in memory"

// hasPeers reports whether the settings name other nodes, or addresses for them.
func (c *serveCmd) hasPeers(parsed *kong.Context) bool {
	return len(c.Join) > 0 || settings.IsGiven(parsed, "peer-addr") || settings.IsGiven(parsed, "gossip-addr")
}

// isSingle reports whether the settings are those of a node that is to run alone, and to keep its data.
func (c *serveCmd) isSingle(parsed *kong.Context) bool {
	return !c.hasPeers(parsed) && !c.Stateless && c.BootstrapExpect == 0
}

// logDataDir says where a node keeps its data.
func logDataDir(cfg *node.Config, log *slog.Logger) {
	if cfg.DataDir == "" {
		log.Info("this node keeps its data only in memory")
	} else {
		log.Info("this node keeps its data on disk", "data_dir", cfg.DataDir)
	}
}
