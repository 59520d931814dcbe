package member

import (
	"maps"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/ring"
)

// silenceLag is how long a member may have been cut off before this node notices that.
const silenceLag = 2 * time.Second

// absences knows the members that do not answer. Such a member may be admitting hits on its share, which their owners lack
// until it is back.
type absences struct {
	mu sync.Mutex
	// since has the time at which each of them was last heard, or at which this process first missed it.
	since map[string]int64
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
func (m *Member) tendLedger(metered bool) {
	now := m.cfg.Clock.Now()
	m.Buckets.TendLedger(now, metered)
	since := m.watchAbsences(now)
	if since == 0 && m.Cluster.GreetedProtocol() < format.Quotas { // such a member books nothing
		since = now
	}
	if since != 0 && metered {
		m.Buckets.SuspectLoss(now, since)
	}
}

// watchAbsences returns from when on the hits of absent members are lost for good, or 0. That is so if such a member is
// removed, or comes back without its data directory.
func (m *Member) watchAbsences(now int64) (lostSince int64) {
	a, table := &m.absent, m.Cluster.Table()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.since == nil {
		a.since = map[string]int64{}
	}
	maps.DeleteFunc(a.since, func(id string, since int64) bool {
		_, answers := m.Cluster.Answers(id)
		emptied, _ := m.Cluster.Abstains(id)
		removed := table.Find(id) < 0
		if (emptied || removed && !answers) && (lostSince == 0 || since < lostSince) {
			lostSince = since
		}
		return answers || removed
	})
	for _, member := range table.Members {
		_, answers := m.Cluster.Answers(member.ID)
		if _, known := a.since[member.ID]; !answers && !known && member.State != ring.Leaving {
			a.since[member.ID] = now - int64(silenceLag)
		}
	}
	return lostSince
}
