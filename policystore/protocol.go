package policystore

// This file decides whether all nodes are upgraded. No other place may: see docs/adr/0086.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/policystore/state"
)

const (
	// protocolEvery is how often the leader looks whether all nodes are upgraded, until they are.
	protocolEvery = 250 * time.Millisecond
	// protocolTimeout is the deadline of one try to record that.
	protocolTimeout = 5 * time.Second
)

// Protocol returns the newest peer protocol that all nodes of the cluster have spoken, as far as this node knows. It never
// falls, also not in a restart, because the cluster refuses nodes that lack it. Whatever came with a protocol, such as a
// format or a field of documents, may be used once Protocol has reached it.
func (s *Store) Protocol() uint32 { return max(s.protocol.Load(), format.OldestProtocol) }

// upgraded reports whether all nodes run this release or a later one.
func (s *Store) upgraded() bool { return s.Protocol() >= format.NewestProtocol }

// notUpgraded returns the ids of the nodes that may run the previous release, sorted. A server of raft or a member of the
// table that does not respond is one of them, since it may return with either release.
func (s *Store) notUpgraded() ([]string, error) {
	servers, err := s.Servers()
	if err != nil {
		return nil, err
	}
	spoken := s.cfg.Protocols()
	ids := slices.Collect(maps.Keys(spoken)) // some of these may still be joining
	for _, server := range servers {
		ids = append(ids, server.ID)
	}
	for _, member := range s.Table().Members {
		ids = append(ids, member.ID)
	}
	ids = slices.DeleteFunc(ids, func(id string) bool { return id == s.cfg.NodeID || spoken[id] >= format.NewestProtocol })
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// recordProtocol commits the newest protocol if this node leads, and all nodes speak it.
func (s *Store) recordProtocol(ctx context.Context) error {
	if s.upgraded() || !s.Leading() {
		return nil
	}
	if older, err := s.notUpgraded(); err != nil || len(older) > 0 {
		return err
	}
	entry, err := state.ProtocolEntry(format.NewestProtocol)
	if err == nil {
		_, err = s.commit(ctx, entry)
	}
	if err != nil {
		return fmt.Errorf("record that all nodes are upgraded: %w", err)
	}
	s.log.Info("all nodes run this release: the cluster refuses nodes of "+format.OldestRelease, "peer_protocol", s.Protocol())
	return nil
}

// watchProtocol calls recordProtocol until the log has the newest protocol. The leader logs the nodes that it waits for
// whenever they change.
func (s *Store) watchProtocol() {
	var logged []string
	for !s.upgraded() && await.Sleep(s.ctx, protocolEvery) == nil {
		if older, _ := s.notUpgraded(); s.Leading() && len(older) > 0 && !slices.Equal(older, logged) { // an error recurs below
			s.log.Info("the upgrade ends once these nodes run this release or are removed", "nodes", strings.Join(older, ","))
			logged = older
		}
		ctx, cancel := context.WithTimeout(s.ctx, protocolTimeout)
		err := s.recordProtocol(ctx)
		cancel()
		if err != nil && s.ctx.Err() == nil && s.Leading() {
			s.log.Warn("the end of the upgrade is not recorded yet, and that is tried again", "err", err, condition.Repeats)
		}
	}
}

// checkKind refuses a change of a kind that the previous release would only store, until all nodes are upgraded.
func (s *Store) checkKind(kind state.Kinds, name string) Result {
	if state.CommonKinds&kind != 0 || s.upgraded() {
		return Result{}
	}
	older, _ := s.notUpgraded() // they are only named
	return s.applied.Load().Refuse(ErrUnknown, "not every node knows changes of kind %s: first upgrade, start or remove %s",
		name, strings.Join(older, ", "))
}
