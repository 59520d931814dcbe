package cluster

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/skew"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/ring"
)

const (
	reportEvery = time.Second
	movesOver   = 2 * time.Second // without a partition that changes its owner: the moves are over
)

// A report logs what happens to the members of the cluster, a line for each event: a node joins,
// restarts, falls silent, is drained, leaves; partitions have moved; there is no leader. All nodes
// log the same lines, but for those on what they find out themselves. One goroutine uses it.
type report struct {
	log   *slog.Logger
	self  string
	table *ring.Table
	// newest is table, for the goroutines that read the list of troubles.
	newest atomic.Pointer[ring.Table]

	unanswered map[string]bool // members that do not answer this node, although the table says they are up
	moved      int             // partitions that changed their owner since the last line about them
	movedAt    time.Time       // when the last one did
	differ     string          // members that have other policies at the same version
	led        time.Time       // when a leader was known last
	leaderless bool            // and the log says so
	skewed     bool            // the log says that this node's clock is off
	split      bool            // the log says that the clocks have no majority
}

func newReport(self string, log *slog.Logger, now time.Time) *report {
	return &report{log: log, self: self, table: &ring.Table{}, unanswered: map[string]bool{}, led: now}
}

// report logs what happens until ctx ends.
func (n *Node) report(ctx context.Context) {
	r := newReport(n.cfg.Self.ID, n.log, time.Now())
	for {
		tables, changes := n.tables.Next(), n.changes.Next()
		now := time.Now()
		r.follow(now, n.Table())
		if n.cfg.Stateless == nil || r.table.Find(r.self) >= 0 { // a new stateless node replays tables of nodes that have left
			r.hear(n.silent)
		}
		r.compare(n.survey())
		r.lead(now, n.leader())
		n.tellResigned()
		n.gossip.Load().TellMissing(n.Table())
		others, _ := n.conflicting()
		r.agree(others, n.cfg.Policies().Version)
		select {
		case <-tables:
		case <-changes:
		case <-clock.Beat(reportEvery):
		case <-ctx.Done():
			return
		}
	}
}

// silent reports whether a node was asked whether it lives and does not answer.
func (n *Node) silent(id string) bool {
	p := n.peer(id)
	return p != nil && p.Silent()
}

// follow logs what is new in a table, and that moves are over.
func (r *report) follow(now time.Time, t *ring.Table) {
	was := r.table
	r.table = t
	r.newest.Store(t)
	if t.MembersEpoch != was.MembersEpoch {
		r.members(was, t)
	}
	if t.Epoch != was.Epoch && len(was.Members) > 0 {
		if n := moved(was, t); n > 0 {
			r.moved, r.movedAt = r.moved+n, now
		}
	}
	if r.moved > 0 && now.Sub(r.movedAt) >= movesOver {
		r.log.Info("partitions moved to other nodes", "partitions", r.moved, "owned_here", t.Owned(r.self))
		r.moved = 0
	}
}

// members logs how the members of two tables differ.
func (r *report) members(was, t *ring.Table) {
	if len(was.Members) == 0 {
		r.log.Info("cluster members loaded", "members", names(t.Members), "epoch", t.Epoch, "owned_here", t.Owned(r.self))
		return
	}
	for i := range t.Members {
		m := &t.Members[i]
		place := was.Find(m.ID)
		if place < 0 {
			r.log.Info("node joined the cluster", "peer", m.ID, "addr", m.PeerAddr, "members", len(t.Members))
			continue
		}
		old := &was.Members[place]
		if m.Boot != old.Boot {
			r.log.Info("node restarted", "peer", m.ID, "addr", m.PeerAddr)
		}
		if m.State == old.State {
			continue
		}
		switch m.State {
		case ring.Silent:
			r.log.Warn("node is silent: other nodes take its partitions over", "peer", m.ID, "partitions", was.Owned(m.ID),
				condition.While(func() bool { return r.isSilent(m.ID) }), condition.Alert("NodeDown"))
		case ring.Leaving:
			r.log.Info("node is drained: its partitions move to other nodes", "peer", m.ID, "partitions", was.Owned(m.ID))
		default:
			if m.Boot == old.Boot {
				r.log.Info("node takes partitions again", "peer", m.ID)
			}
		}
	}
	for i := range was.Members {
		if m := &was.Members[i]; t.Find(m.ID) < 0 {
			r.log.Info("node removed from the cluster", "peer", m.ID, "members", len(t.Members))
		}
	}
}

// isSilent reports whether the table lists a member as silent. Any goroutine may call it.
func (r *report) isSilent(id string) bool {
	t := r.newest.Load()
	place := t.Find(id)
	return place >= 0 && t.Members[place].State == ring.Silent
}

// hear logs which members begin or cease to answer this node. Members that the table does not
// call up are left out: the change of the table was logged.
func (r *report) hear(silent func(id string) bool) {
	for _, m := range r.table.Members {
		is := m.State == ring.Up && m.ID != r.self && silent(m.ID)
		if is == r.unanswered[m.ID] {
			continue
		}
		if is {
			r.unanswered[m.ID] = true
			r.log.Warn("node does not respond", "peer", m.ID, "addr", m.PeerAddr,
				condition.While(func() bool { return silent(m.ID) }), condition.Alert("PeerUnreachable"))
			continue
		}
		delete(r.unanswered, m.ID)
		if m.State == ring.Up {
			r.log.Info("node responds again", "peer", m.ID)
		}
	}
}

// agree logs which members have other policies than this node at the same version, once.
func (r *report) agree(others []string, version bucket.PolicyVersion) {
	differ := strings.Join(others, ", ")
	if differ != "" && differ != r.differ {
		r.log.Error("nodes have other policies than this one at the same version", "peers", differ, "policy_version", version,
			condition.Until(&r.differ), condition.Alert("PoliciesDiffer"))
	}
	if differ == "" {
		condition.End(r.log, &r.differ)
	}
	r.differ = differ
}

// compare logs that this node's clock begins or ceases to be off, and that the clocks have no majority.
func (r *report) compare(clocks skew.Survey) {
	switch own, _ := clocks.Of(r.self); {
	case !r.skewed && own.Abs() > skew.Warn:
		r.skewed = true
		r.log.Warn("the clock of this node differs from those of the other members: check its time service", "ahead", own.Round(time.Millisecond),
			condition.Until(&r.skewed), condition.Alert("ClockSkew"))
	case r.skewed && own.Abs() < skew.Warn/2:
		r.skewed = false
		condition.End(r.log, &r.skewed)
		r.log.Info("the clock of this node agrees with those of the other members again")
	}
	if clocks.Split() && !r.split {
		r.log.Error("half of the clocks or more are wrong, so no partition is moved because of them: weir cluster members shows the skews",
			"more_than", skew.Drain,
			condition.Until(&r.split), condition.Alert("ClockSkew"))
	}
	r.split = clocks.Split()
	if !r.split {
		condition.End(r.log, &r.split)
	}
}

// lead logs that there has been no leader for some time, once.
func (r *report) lead(now time.Time, leader string) {
	switch {
	case leader != "":
		r.led, r.leaderless = now, false
		condition.End(r.log, &r.leaderless)
	case !r.leaderless && len(r.table.Members) > 0 && now.Sub(r.led) >= leaderless:
		r.leaderless = true
		r.log.Warn("the cluster has no leader: policies and members cannot change until more than half of the voters respond",
			"since", r.led.UTC().Format(time.RFC3339),
			condition.Until(&r.leaderless), condition.Alert("NoLeader"))
	}
}

// moved returns how many partitions have another owner in the second table.
func moved(was, t *ring.Table) (n int) {
	for p := range t.Rows {
		a, b := was.Owner(p), t.Owner(p)
		if a != nil && b != nil && a.ID != b.ID {
			n++
		}
	}
	return n
}

// names lists members for a log line.
func names(members []ring.Member) string {
	states := map[ring.MemberState]string{ring.Silent: " (silent)", ring.Leaving: " (leaving)"}
	all := make([]string, len(members))
	for i, m := range members {
		all[i] = m.ID + states[m.State]
	}
	return strings.Join(all, ", ")
}
