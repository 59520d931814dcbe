package member

// This file covers the nodes that had left when the cluster lost its leader. They may have run without it since, and admitted
// hits. Only the next leader knows of them, so it tells the other members.

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/membership/roster"
	"github.com/weir-io/weir/ring"
)

// announceLossTime is how long a member may take to record a loss.
const announceLossTime = 2 * time.Second

// aloneAfter is how long the cluster must lack a leader before a node that has left may limit by itself. That node waits
// for 5 s, and may have lost the leader earlier than this one.
const aloneAfter = 4 * time.Second

// lossTopic tells the members from when on hits may be missing, in nanoseconds since the Unix epoch.
var lossTopic = fanout.NewTopic[*wrapperspb.Int64Value, *emptypb.Empty]("ledger.loss")

// nodesThatLeft returns the other servers of raft if this node is its only voter, as absent since a time.
func nodesThatLeft(servers []ring.Server, self string, since int64) (left []roster.Absence) {
	for _, s := range servers {
		switch {
		case s.ID == self:
		case s.Voter:
			return nil
		default:
			left = append(left, roster.Absence{ID: s.ID, Since: since})
		}
	}
	return left
}

// watchLeader adds the nodes that have left to those that are awaited, if this node has just ended a time without a leader.
// The caller holds a.mu.
func (a *absences) watchLeader(now int64, leader, self string, table *ring.Table, servers []ring.Server) {
	if leader == "" || len(table.Members) == 0 {
		return
	}
	since, ended := cmp.Or(a.led, a.inherited, now), a.led == 0 || time.Since(a.ledByMonotonic) >= aloneAfter
	a.led, a.ledByMonotonic = now, time.Now()
	if leader != self || !ended {
		return
	}
	for _, s := range servers {
		awaited := slices.ContainsFunc(a.left, func(node roster.Absence) bool { return node.ID == s.ID })
		if !s.Voter && table.Find(s.ID) < 0 && !awaited {
			a.left = append(a.left, roster.Absence{ID: s.ID, Since: since})
		}
	}
}

// leftSince returns from when on nodes that have left may have hits, or 0 if none is awaited.
func (m *Member) leftSince() int64 {
	m.absent.mu.Lock()
	defer m.absent.mu.Unlock()
	if len(m.absent.left) == 0 {
		return 0
	}
	return m.absent.left[0].Since - int64(silenceLag) // the first is the earliest
}

// UnsentSince returns from when on this node, or one that only it awaits, may have hits that their owners lack. It is 0 if none has.
func (m *Member) UnsentSince() int64 {
	own, _ := m.Cluster.Copies().Unsent()
	if left := m.leftSince(); left != 0 && (own == 0 || left < own) {
		return left
	}
	return own
}

func (m *Member) announceLoss(ctx context.Context, since int64) {
	ctx, cancel := context.WithTimeout(ctx, announceLossTime)
	defer cancel()
	_, _ = lossTopic.Gather(ctx, m.replacer.asker, wrapperspb.Int64(since)) // a number can be encoded
}

func (m *Member) recordLoss(_ context.Context, since *wrapperspb.Int64Value) (*emptypb.Empty, error) {
	m.Buckets.SuspectLoss(m.cfg.Clock.Now(), since.GetValue())
	return &emptypb.Empty{}, nil
}
