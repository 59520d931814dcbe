package raftnet

import (
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/test/poll"
)

// tcpLayer is raft over plain TCP.
type tcpLayer struct{ net.Listener }

func (tcpLayer) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(addr), timeout)
}

// startVoting returns a transport that answers all requests, and its connections.
func startVoting(t *testing.T) (*Voting, *Streams) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	streams := NewStreams(tcpLayer{l})
	cfg := raft.NetworkTransportConfig{Stream: streams, MaxPool: 3, Timeout: poll.Patience, Logger: hclog.NewNullLogger()}
	v := NewVoting(raft.NewNetworkTransportWithConfig(&cfg), NewAppends(cfg), func() Trust { return Complete }, nil)
	t.Cleanup(func() {
		_ = v.Close() // always nil
		v.End()
	})
	go func() {
		for {
			select {
			case rpc := <-v.Consumer():
				rpc.Respond(struct{}{}, nil)
			case <-v.stop:
				return
			}
		}
	}()
	return v, streams
}

// A candidate that follows another server closes the connections over which it has asked for votes.
func TestFormerCandidateClosesItsConnections(t *testing.T) {
	candidate, _ := startVoting(t)
	voter, accepted := startVoting(t)
	leader, _ := startVoting(t)
	open := func() int {
		accepted.mu.Lock()
		defer accepted.mu.Unlock()
		return len(accepted.conns)
	}
	if err := candidate.RequestPreVote("voter", voter.LocalAddr(), new(raft.RequestPreVoteRequest), new(raft.RequestPreVoteResponse)); err != nil {
		t.Fatal(err)
	}
	if err := candidate.RequestVote("voter", voter.LocalAddr(), new(raft.RequestVoteRequest), new(raft.RequestVoteResponse)); err != nil || open() == 0 {
		t.Fatalf("the request for a vote: %v, %d connections stay open", err, open())
	}
	if err := leader.AppendEntries("candidate", candidate.LocalAddr(), new(raft.AppendEntriesRequest), new(raft.AppendEntriesResponse)); err != nil {
		t.Fatal(err)
	}
	poll.Eventually(t, "the connections to the voter to be closed", poll.True(func() bool { return open() == 0 }))
}

func TestResignedNodeVotesAndStandsAgainAtATransfer(t *testing.T) {
	resigned, _ := startVoting(t)
	other, _ := startVoting(t)
	// send counts the requests of a leader or a candidate that get an answer.
	send := func(from, to *Voting) (answered int) {
		for _, err := range []error{
			from.AppendEntries("to", to.LocalAddr(), new(raft.AppendEntriesRequest), new(raft.AppendEntriesResponse)),
			from.RequestPreVote("to", to.LocalAddr(), new(raft.RequestPreVoteRequest), new(raft.RequestPreVoteResponse)),
			from.RequestVote("to", to.LocalAddr(), new(raft.RequestVoteRequest), new(raft.RequestVoteResponse)),
		} {
			if err == nil {
				answered++
			}
		}
		return answered
	}
	resigned.Abstain(true)
	if sent, received := send(resigned, other), send(other, resigned); sent != 0 || received != 3 {
		t.Errorf("after its resignation, a node sends %d of 3 requests and answers %d, want 0 and 3", sent, received)
	}
	if err := other.TimeoutNow("to", resigned.LocalAddr(), new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse)); err != nil {
		t.Fatal(err)
	}
	if sent := send(resigned, other); sent != 3 {
		t.Errorf("after a transfer of the lead, it sends %d of 3 requests, want all", sent)
	}
}
