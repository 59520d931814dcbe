package member

import (
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/policystore"
)

// A namedLog is the log as package cluster needs it: that package tells clusters apart by their names.
type namedLog struct {
	*policystore.Store
	awaited *statefile.File
}

// Awaited returns the name of the cluster that an earlier process has waited for, or "".
func (l namedLog) Awaited() (cluster string) {
	l.awaited.Load(func(content []byte) error {
		cluster = string(content)
		return nil
	})
	return cluster
}

// Await stores the name of the cluster that the node waits for.
func (l namedLog) Await(cluster string) { l.awaited.Save([]byte(cluster)) }

// ClusterID returns the cluster's name.
func (l namedLog) ClusterID() string { return l.ClusterName() }

// met is called with the name of another cluster whose node was met. If that is this node's own cluster after a
// recovery, the node ends, and its data directory is never started again. It does not block.
func (m *Member) met(name string) {
	if !lineage.Supersedes(name, m.Store.ClusterName()) {
		return
	}
	why := policystore.FormerMember(name)
	if !m.former.CompareAndSwap(nil, &why) {
		return
	}
	m.marking.Go(func() { // gossip and the peer listener, which call met, are closed before the wait
		m.cfg.Log.Error("this node stops because it is a former member", "reason", why, condition.Event)
		if dir := m.cfg.Store.Dir; dir != nil {
			if err := dir.Supersede(name); err != nil {
				m.cfg.Log.Warn("the data dir is not marked as a former member's: do not start it again", "err", err, condition.Event)
			}
		}
		m.cfg.Fail(why)
	})
}

// Failure returns why the node will never answer again, nil while it may.
func (m *Member) Failure() error {
	if why := m.former.Load(); why != nil {
		return *why
	}
	return m.Store.Status().Err
}
