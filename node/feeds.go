package node

import (
	"fmt"

	"github.com/weir-io/weir/internal/source/reputation"
)

// readFeeds reads the file of Config.Feeds.
func (n *Node) readFeeds() error {
	if n.cfg.Feeds == "" {
		return nil
	}
	feeds, err := reputation.ReadFeeds(n.cfg.Feeds)
	if err != nil {
		return fmt.Errorf("--feeds: %w", err)
	}
	n.feeds = reputation.New(reputation.Config{Feeds: feeds, Seeded: n.seeded.Load, Clock: n.cfg.Clock, Logger: n.log})
	return n.cfg.Registry.Register(n.feeds)
}
