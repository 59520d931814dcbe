package member

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/ring"
)

const (
	// auditCheckEvery is how often the leader checks its audit log.
	auditCheckEvery = time.Second
	// auditFailures is how many of those checks must fail in a row before each attempt to transfer the lead.
	auditFailures = 3
	// transferTimeout bounds a request to one voter, and the transfer.
	transferTimeout = 3 * time.Second
)

// writableTopic asks a member whether it can write its audit log. A member that is stopping, or that cannot write
// raft's log, returns an error.
var writableTopic = fanout.NewTopic[*emptypb.Empty, *wrapperspb.BoolValue]("writable")

// answerWritable is the handler of writableTopic.
func (m *Member) answerWritable(context.Context, *emptypb.Empty) (*wrapperspb.BoolValue, error) {
	if m.Draining() {
		return nil, errors.New("the node is stopping")
	}
	if err := m.dataDirError(); err != nil {
		return nil, err
	}
	return wrapperspb.Bool(m.auditError() == nil), nil
}

// dataDirError returns why this node cannot write raft's log, or nil if it can.
func (m *Member) dataDirError() error {
	if m.dataDir == nil {
		return nil
	}
	return cmp.Or(m.Store.Status().Disk, m.dataDir.Check())
}

// auditError returns why this node cannot write its audit log, or nil if it can.
func (m *Member) auditError() error {
	if m.cfg.Store.Audit == nil {
		return nil
	}
	return m.cfg.Store.Audit.Writable()
}

// watchAuditLog transfers the lead if this node leads and cannot write its audit log, until ctx ends. Such a leader
// refuses every change before raft writes anything, so raft does not notice that the disk has failed.
func (m *Member) watchAuditLog(ctx context.Context) {
	failures := 0
	subsystem.Every(ctx, auditCheckEvery, func() {
		if !m.Store.Leading() || m.auditError() == nil {
			failures = 0
			return
		}
		failures++
		if failures%auditFailures != 0 {
			return
		}
		// Begin with another voter each time, so that one whose transfer fails does not block the others.
		if voters := m.successors(ctx); len(voters) > 0 {
			m.transferLead(ctx, voters[failures/auditFailures%len(voters)])
		}
	})
}

// successors returns the other voters that can write their audit logs.
//
// It returns none unless most voters can write raft's log. An election would then fail, and checks need a leader.
func (m *Member) successors(ctx context.Context) []ring.Server {
	servers, err := m.Store.Servers()
	if err != nil {
		return nil
	}
	voters := slices.DeleteFunc(servers, func(s ring.Server) bool { return !s.Voter })
	var writable []ring.Server
	canVote := 0
	for _, s := range voters {
		call, cancel := context.WithTimeout(ctx, transferTimeout)
		hasAuditLog, err := writableTopic.Ask(call, m.Cluster, s.ID, &emptypb.Empty{})
		cancel()
		if err != nil {
			continue
		}
		canVote++
		switch {
		case s.ID == m.Self.ID:
		case m.Cluster.Table().Owned(s.ID) == 0: // it is drained or unhealthy, and might give the lead up again
		case hasAuditLog.GetValue():
			writable = append(writable, s)
		}
	}
	if 2*canVote <= len(voters) {
		return nil
	}
	return writable
}

func (m *Member) transferLead(ctx context.Context, to ring.Server) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	m.cfg.Log.Info("transferring the lead, because this node cannot write its audit log", "peer", to.ID)
	if err := m.Store.TransferLeadTo(ctx, to); err != nil {
		m.cfg.Log.Warn("leadership transfer failed: changes are refused until the audit log is repaired or another voter leads",
			"err", err, condition.Repeats, condition.Alert("AuditStopped"))
	}
}
