package member

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/membership/roster"
	"github.com/weir-io/weir/ring"
)

// silenceLag is how long a member may have been cut off before this node notices that.
const silenceLag = 2 * time.Second

// absences knows the members that do not answer. Such a member may be admitting hits on its share, which their owners lack
// until it is back.
type absences struct {
	mu sync.Mutex
	// since has the time at which each of them was last heard, or an earlier one. It is nil until this
	// process knows the members.
	since map[string]int64
	// inherited is when the node's earlier process last heard all members, or 0.
	inherited int64
	// led is when this process last knew a leader, or 0. ledByMonotonic is the same moment by a clock that is never set.
	led            int64
	ledByMonotonic time.Time
	// left has the nodes that had left the table when the cluster lost its leader, if this node is the next one. They may
	// have run without it since, and admitted hits.
	left []roster.Absence
	// soleVoter is set if this node was the only voter at its start. Those nodes are then expected back, and their removal is a
	// loss. Otherwise they have usually been scaled down, so rows are only pending while they are servers of raft.
	soleVoter bool
}

// HeardAllAt tells a member that has not started when its earlier process last heard all members. Those that it misses
// at its start may have been absent since then.
func (m *Member) HeardAllAt(at int64) { m.absent.inherited = at }

// HearsAll reports whether all members answer.
func (m *Member) HearsAll() bool {
	m.absent.mu.Lock()
	defer m.absent.mu.Unlock()
	return m.absent.since != nil && len(m.absent.since) == 0
}

// AbsentSince returns from when on a member that does not answer may have hits that their owners lack.
func (m *Member) AbsentSince(id string) int64 {
	m.absent.mu.Lock()
	defer m.absent.mu.Unlock()
	if since, ok := m.absent.since[id]; ok {
		return since
	}
	return m.cfg.Clock.Now() - int64(silenceLag)
}

// tendLedger keeps the ledger's records of owners, and tells it of the losses that no owner can see.
func (m *Member) tendLedger(ctx context.Context, metered bool) {
	now := m.cfg.Clock.Now()
	// Without a lease this node books nothing. If it recorded that it still writes, its copies would later mark exact rows.
	if m.Cluster.Leased() {
		m.Buckets.TendLedger(now, metered)
	}
	awaitedLeft := m.leftSince() != 0
	since := m.watchAbsences(now)
	if since != 0 && metered && awaitedLeft {
		m.announceLoss(ctx, since)
	}
	if since != 0 && metered {
		m.Buckets.SuspectLoss(now, since)
	}
}

// watchAbsences returns from when on the hits of absent members are lost for good, or 0. That is so if such a member is
// removed, or comes back without its data directory. A member that was replaced counts as removed once it is given up.
func (m *Member) watchAbsences(now int64) (lostSince int64) {
	a, table, replaced := &m.absent, m.Cluster.Table(), m.replacer.withSuccessor()
	servers, raftDown := m.Store.Servers()
	leader, _ := m.Store.Leader()
	a.mu.Lock()
	defer a.mu.Unlock()
	heard := now
	if a.since == nil && len(table.Members) > 0 {
		a.since, heard = map[string]int64{}, cmp.Or(a.inherited, now)
		a.left = nodesThatLeft(servers, m.Self.ID, heard)
		a.soleVoter = len(a.left) > 0
	}
	a.watchLeader(now, leader, m.Self.ID, table, servers)
	a.left = slices.DeleteFunc(a.left, func(node roster.Absence) bool {
		_, answers := m.Cluster.Answers(node.ID)
		isServer := raftDown != nil || slices.ContainsFunc(servers, func(s ring.Server) bool { return s.ID == node.ID })
		return !isServer || (answers && table.Find(node.ID) >= 0)
	})
	if a.soleVoter {
		replaced = append(replaced, a.left...)
	}
	maps.DeleteFunc(a.since, func(id string, since int64) bool {
		_, answers := m.Cluster.Answers(id)
		emptied, _ := m.Cluster.Abstains(id)
		removed := table.Find(id) < 0 && !slices.ContainsFunc(replaced, func(r roster.Absence) bool { return r.ID == id })
		if (emptied || removed && !answers) && (lostSince == 0 || since < lostSince) {
			lostSince = since
		}
		return answers || removed
	})
	for _, member := range table.Members {
		_, answers := m.Cluster.Answers(member.ID)
		if _, known := a.since[member.ID]; !answers && !known && member.State != ring.Leaving {
			a.since[member.ID] = heard - int64(silenceLag)
		}
	}
	for _, r := range replaced { // this process may have started after the node fell silent
		if _, answers := m.Cluster.Answers(r.ID); !answers && a.since != nil {
			a.since[r.ID] = min(cmp.Or(a.since[r.ID], now), r.Since-int64(silenceLag))
		}
	}
	return lostSince
}
