package cli

import (
	"fmt"
	"log/slog"
	"os"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/cli/statedir"
	"github.com/weir-io/weir/internal/storage/dirfiles"
	"github.com/weir-io/weir/node"
)

// A defaultDir is the data directory of a service whose user has named none.
type defaultDir struct {
	service statedir.Service
	// root holds the folders of all services. If it is "", the user's state directory does.
	root string
}

// choose returns the folder of a single node. It returns "" for a node on port 0, and for a node of a cluster.
func (d defaultDir) choose(isSingle bool, log *slog.Logger) (folder string, err error) {
	if d.service.IsTemporary() {
		return "", nil
	}
	root := d.root
	if root == "" {
		root, err = statedir.Root()
	}
	folder = d.service.Folder(root)
	_, errStat := os.Stat(folder)
	exists := err == nil && errStat == nil
	if !isSingle {
		if exists {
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
	if others := d.service.Others(root); !exists && len(others) > 0 {
		log.Info("this port had another file of policies or another host before: to go on with that data, give its folder as --data-dir",
			"folders", others[:min(len(others), maxNamedFolders)])
	}
	return folder, nil
}

// maxNamedFolders is how many folders of other services a line of the log names.
const maxNamedFolders = 5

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
