package raftnet

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
)

const (
	appendAgain = 100 * time.Millisecond // between two tries to append entries at a follower
	idleAppend  = 250 * time.Millisecond // between two requests that tell a follower nothing new
	beat        = 50 * time.Millisecond  // the longest that a heartbeat waits

	logAfter = 3 // failures of one request, while the follower answers heartbeats
)

// A Pacer is a transport that decides when a leader's requests go out. It only delays and repeats them, as
// any network may.
//
//   - It retries the entries of an absent follower by itself. raft doubles its pause after every failure
//     that it sees, up to 10 s, and a follower that comes back would wait so long for the table.
//   - It holds back a request that says nothing new, until the log grows. raft tells followers what is
//     committed by polling, and a rate that suits hand-overs would keep idle nodes busy.
//   - It sends those requests and heartbeats on the beat of [clock.Beat], when followers are awake anyway.
type Pacer struct {
	*Voting
	// Log is warned whenever a request fails again and again although the follower answers heartbeats. raft does
	// not see these failures. Log may be replaced before the Pacer is used.
	Log *slog.Logger

	raft  func() *raft.Raft
	grown broadcast.Broadcast

	mu   sync.Mutex
	last uint64                 // guarded by mu: index of the newest entry
	told map[raft.ServerID]bool // guarded by mu: followers that know that last is committed
	live map[raft.ServerID]bool // guarded by mu: followers that answered their latest heartbeat
}

// NewPacer returns a Pacer. The function returns nil while raft starts. raft must use [Pacer.Watch].
func NewPacer(v *Voting, r func() *raft.Raft) *Pacer {
	return &Pacer{
		Voting: v, Log: slog.New(slog.DiscardHandler), raft: r, told: map[raft.ServerID]bool{}, live: map[raft.ServerID]bool{},
	}
}

// Watch returns a log that tells the Pacer when it grows.
func (p *Pacer) Watch(log raft.LogStore) raft.LogStore { return watched{log, p} }

type watched struct {
	raft.LogStore
	pacer *Pacer
}

func (w watched) StoreLogs(entries []*raft.Log) error {
	if p := w.pacer; len(entries) > 0 {
		p.mu.Lock()
		p.last = entries[len(entries)-1].Index
		clear(p.told)
		p.mu.Unlock()
		p.grown.Send()
	}
	return w.LogStore.StoreLogs(entries)
}

// AppendEntriesPipeline refuses: a pipeline would bypass the Pacer.
func (p *Pacer) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries sends a request until it is answered, or until this node no longer leads that server
// in the request's term.
func (p *Pacer) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if heartbeat := args.PrevLogEntry == 0 && len(args.Entries) == 0; heartbeat {
		<-clock.Beat(beat)
		err := p.Voting.AppendEntries(id, target, args, resp)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.live[id] = err == nil
		return err
	}
	if grown := p.grown.Next(); p.isTold(id) {
		select {
		case <-grown:
		case <-clock.Beat(idleAppend):
		}
	}
	for failures := 0; ; {
		err := p.Voting.AppendEntries(id, target, args, resp)
		if err == nil || !p.leads(id, args.Term) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.told[id] = err == nil && resp.Success && min(args.PrevLogEntry, args.LeaderCommitIndex) == p.last
			return err
		}
		if failures++; !p.isLive(id) {
			failures = 0
		} else if failures >= logAfter {
			p.warn(id, args, err)
		}
		*resp = raft.AppendEntriesResponse{}
		time.Sleep(appendAgain)
	}
}

func (p *Pacer) warn(id raft.ServerID, args *raft.AppendEntriesRequest, err error) {
	size := 0
	for _, e := range args.Entries {
		size += len(e.Data)
	}
	p.Log.Warn("a follower responds but does not get its log entries: check the link to it, and its disk",
		"peer", string(id), "entries", len(args.Entries), "bytes", size, "err", err,
		condition.Repeats, condition.Alert("PeerUnreachable"))
}

func (p *Pacer) isLive(id raft.ServerID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.live[id]
}

func (p *Pacer) isTold(id raft.ServerID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.told[id]
}

func (p *Pacer) leads(id raft.ServerID, term uint64) bool {
	r := p.raft()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term &&
		slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id })
}
