package node

import (
	"fmt"

	"github.com/weir-io/weir/internal/watch/alert"
	"github.com/weir-io/weir/internal/watch/notify"
	"github.com/weir-io/weir/ring"
)

// readReceivers reads the file of Config.Notify.
func (n *Node) readReceivers() (err error) {
	if n.cfg.Notify == "" {
		return nil
	}
	if n.receivers, err = notify.ReadReceivers(n.cfg.Notify); err != nil {
		return fmt.Errorf("--notify: %w", err)
	}
	return nil
}

// makeAlerts makes the node's part in judging alerts.
func (n *Node) makeAlerts() {
	n.alerts = alert.New(alert.Config{
		NodeID: n.self.ID, Members: n.cluster, Table: n.alertMembers, Cluster: n.clusterName, Receivers: n.receivers,
		Leader:   func() string { id, _ := n.store.Leader(); return id },
		Registry: n.cfg.Registry, Clock: n.cfg.Clock, Logger: n.log,
	})
}

func (n *Node) alertMembers() (all []alert.Member) {
	for _, m := range n.cluster.Table().Members {
		_, alive := n.cluster.Answers(m.ID)
		all = append(all, alert.Member{ID: m.ID, Alive: alive, Leaving: m.State == ring.Leaving})
	}
	return all
}
