package node

import (
	"context"
	"fmt"

	"github.com/weir-io/weir/internal/source/follow"
)

// checkFirstFiles refuses invalid files at a node that can get policies from nowhere else. Any other node starts:
// its cluster may have good ones.
func checkFirstFiles(cfg *Config) error {
	if cfg.DataDir != "" || len(cfg.Join) > 0 {
		return nil
	}
	if err := follow.Validate(cfg.Policies); err != nil {
		return fmt.Errorf("--policies: %s cannot seed a cluster:\n%w", cfg.Policies, err)
	}
	return nil
}

// makeFollower makes the node's part in following files. A node without files has one too: it may lead.
func (n *Node) makeFollower() error {
	n.files = follow.New(follow.Config{
		NodeID: n.self.ID, Path: n.cfg.Policies, Follow: n.cfg.PoliciesFollow,
		Store: n.store, Members: n.cluster, Logger: n.log,
	})
	n.cluster.Handle(follow.Topic, n.files.Answer)
	n.follower.Store(n.files)
	if !n.cfg.PoliciesFollow {
		return nil
	}
	return n.cfg.Registry.Register(n.files)
}

// followed is [policystore.Config.Followed].
func (n *Node) followed(ctx context.Context, domains []string) error {
	if f := n.follower.Load(); f != nil {
		return f.Check(ctx, domains)
	}
	return nil // the node is starting, and serves nobody yet
}
