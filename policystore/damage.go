package policystore

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/raftdisk"
	"github.com/weir-io/weir/policystore/raftnet"
)

// unusableLog adds the file and the remedy to the reason why a log cannot be used.
func unusableLog(dir *datadir.Dir, why error) error {
	if seal.LacksKey(why) {
		return fmt.Errorf("raft's log %s: %w", dir.RaftLog(), why)
	}
	return fmt.Errorf("raft's log %s: %w: move the folder %s away and start again, then the node gets the log from its cluster; "+
		"a node that is alone needs an empty --data-dir and its policies applied again", dir.RaftLog(), why, dir.RaftFolder())
}

// A guardedLog stops the store when raft reads a damaged entry.
//
// raft panics if it cannot read an entry that it must apply, so it gets an empty entry in place of the
// error. That entry has no effect, because three things are stopped first: raft's connections, changes
// of the log, and the state machine with its snapshots.
type guardedLog struct {
	raft.LogStore
	store   *Store
	streams *raftnet.Streams
}

// GetLog reads an entry.
func (l guardedLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if damaged := new(raftdisk.DamagedError); !errors.As(err, &damaged) {
		return err
	}
	l.streams.Cut()
	s := l.store
	if why := unusableLog(s.cfg.Dir, err); s.damaged.CompareAndSwap(nil, &why) {
		s.log.Error("the log is stopped", "err", why, condition.UntilRestart)
		s.news.Send()
		s.cfg.OnDamage(why)
	}
	*entry = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}

// StoreLogs appends entries, unless the log is damaged.
func (l guardedLog) StoreLogs(entries []*raft.Log) error {
	if err := l.store.damage(); err != nil {
		return err
	}
	return l.LogStore.StoreLogs(entries)
}

// DeleteRange deletes entries, unless the log is damaged.
func (l guardedLog) DeleteRange(first, last uint64) error {
	if err := l.store.damage(); err != nil {
		return err
	}
	return l.LogStore.DeleteRange(first, last)
}

// damage returns the damage that stopped the store, nil if there is none.
func (s *Store) damage() error {
	if e := s.damaged.Load(); e != nil {
		return *e
	}
	return nil
}
