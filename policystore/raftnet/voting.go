// Package raftnet is raft's transport. It can refuse all connections, puts the server's id into
// each address, and withholds votes while the log may be incomplete.
package raftnet

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A Voting is raft's transport, which keeps votes back while the log of this node may lack
// entries that it acknowledged before: raft counts a node that lost its disk as the voter it
// was, and two such votes would elect a leader without the newest changes.
//
// Such a log is complete again once a table names this very process. Only a leader makes that
// table, after the process began, and a leader holds every committed entry. Until then a log that
// began empty gives no vote and asks for none. A restored log cannot wait for a leader, since all
// voters may have been restored together: it takes part once every other voter has told how far its log
// goes, and only for a candidate whose log goes as far as each of theirs. Voters without a leader tell
// that in their requests for pre-votes.
type Voting struct {
	*raft.NetworkTransport
	appends *raft.NetworkTransport
	trust   func() Trust
	others  func() []raft.ServerID
	out     chan raft.RPC
	stop    chan struct{}
	wg      sync.WaitGroup

	abstains atomic.Bool // see Abstain

	mu   sync.Mutex
	ends map[raft.ServerID]logEnd // guarded by mu; as each voter told it last
}

// Trust says whether a log has every entry that its node ever acknowledged.
type Trust uint8

// The degrees of trust.
const (
	Emptied  Trust = iota // it began empty, other than by Bootstrap
	Restored              // it is a copy, which may be older
	Complete
)

// A logEnd is the last entry of a log.
type logEnd struct{ term, index uint64 }

func (e logEnd) before(o logEnd) bool {
	return e.term < o.term || e.term == o.term && e.index < o.index
}

var errNoVote = errors.New("this node asks for no vote: its log was emptied or restored and has not caught up")

var errResigned = errors.New("this node has resigned as the leader")

// NewVoting returns a transport that votes as far as trust allows. others returns the voters but for
// this node. appends is from [NewAppends]. End ends the transport.
func NewVoting(t, appends *raft.NetworkTransport, trust func() Trust, others func() []raft.ServerID) *Voting {
	v := &Voting{NetworkTransport: t, appends: appends, trust: trust, others: others, out: make(chan raft.RPC), stop: make(chan struct{}), ends: map[raft.ServerID]logEnd{}}
	v.wg.Go(v.pass)
	return v
}

// Abstain makes all appends and requests for votes of this node fail, or lets them pass again. A leader then steps down
// within its lease, which raft has no call for. The node still votes and follows. It also stands again if a leader
// transfers the lead to it.
func (v *Voting) Abstain(on bool) { v.abstains.Store(on) }

// supports reports whether this node may help to elect a candidate, which may be itself.
func (v *Voting) supports(candidate logEnd) bool {
	if trust := v.trust(); trust != Restored {
		return trust == Complete
	}
	others := v.others()
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, id := range others {
		if end, told := v.ends[id]; !told || candidate.before(end) {
			return false
		}
	}
	return len(others) > 0
}

// End stops forwarding incoming requests. It is called after raft has shut down.
func (v *Voting) End() {
	close(v.stop)
	v.wg.Wait()
	_ = v.appends.Close() // always nil
}

// Consumer returns what other servers ask raft.
func (v *Voting) Consumer() <-chan raft.RPC { return v.out }

func (v *Voting) pass() {
	for {
		select {
		case rpc := <-v.NetworkTransport.Consumer():
			if _, follows := rpc.Command.(*raft.AppendEntriesRequest); follows {
				v.appends.CloseStreams() // idle ones, from the time when this node led or asked for votes
			}
			if _, transfer := rpc.Command.(*raft.TimeoutNowRequest); transfer {
				v.Abstain(false)
			}
			if v.refuse(rpc) {
				continue
			}
			select {
			case v.out <- rpc:
			case <-v.stop:
				return
			}
		case <-v.stop:
			return
		}
	}
}

// refuse answers requests for a vote with no while votes are kept back.
func (v *Voting) refuse(rpc raft.RPC) bool {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	switch r := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		if !v.supports(logEnd{r.LastLogTerm, r.LastLogIndex}) {
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: header}, nil)
			return true
		}
	case *raft.RequestPreVoteRequest:
		end := logEnd{r.LastLogTerm, r.LastLogIndex}
		if r.Term != 0 && v.trust() == Restored { // term 0 only asks whether this node answers
			v.mu.Lock()
			v.ends[raft.ServerID(r.ID)] = end
			v.mu.Unlock()
		}
		if !v.supports(end) {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: header}, nil)
			return true
		}
	}
	return false
}

// AppendEntries sends entries or a heartbeat to a follower.
func (v *Voting) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if v.abstains.Load() {
		return errResigned
	}
	return v.appends.AppendEntries(id, target, args, resp)
}

// RequestVote asks another server for its vote.
func (v *Voting) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !v.supports(logEnd{args.LastLogTerm, args.LastLogIndex}) {
		return errNoVote
	}
	if v.abstains.Load() {
		return errResigned
	}
	return v.appends.RequestVote(id, target, args, resp)
}

// RequestPreVote asks another server whether it would vote for this one.
func (v *Voting) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if v.trust() == Emptied {
		return errNoVote
	}
	if v.abstains.Load() {
		return errResigned
	}
	err := v.appends.RequestPreVote(id, target, args, resp)
	resp.Granted = resp.Granted && v.supports(logEnd{args.LastLogTerm, args.LastLogIndex})
	return err
}
