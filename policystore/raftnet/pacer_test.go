package raftnet

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// pipes is a layer of connections in memory. It dials one other layer.
type pipes struct {
	in      chan net.Conn
	closed  chan struct{}
	to      *pipes
	streams *Streams     // around this layer
	from    time.Time    // before which dials fail
	rate    atomic.Int64 // bytes a second to dialled connections; 0 = no bound
	logged  syncBuffer   // by the Pacer
	writes  atomic.Int64 // to dialled connections
	offBeat atomic.Int64 // writes at a time that is no multiple of beat
}

func newPipes() *pipes { return &pipes{in: make(chan net.Conn), closed: make(chan struct{})} }

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }
func (p *pipes) Close() error   { close(p.closed); return nil }

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.in:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	if time.Now().Before(p.from) {
		return nil, errors.New("the link is cut")
	}
	here, there := net.Pipe()
	select {
	case p.to.in <- there:
		return counting{here, p}, nil
	case <-p.to.closed:
		return nil, net.ErrClosed
	}
}

type counting struct {
	net.Conn
	layer *pipes
}

func (c counting) Write(b []byte) (int, error) {
	c.layer.writes.Add(1)
	if now := time.Now(); !now.Equal(now.Truncate(beat)) {
		c.layer.offBeat.Add(1)
	}
	if rate := c.layer.rate.Load(); rate > 0 {
		time.Sleep(time.Duration(len(b)) * time.Second / time.Duration(rate))
	}
	return c.Conn.Write(b)
}

func startPaced(t *testing.T, id raft.ServerID, layer *pipes) *raft.Raft {
	var known Addresses
	layer.streams = NewStreams(layer)
	network := raft.NetworkTransportConfig{Stream: layer.streams, MaxPool: 1, Timeout: time.Second, Logger: hclog.NewNullLogger()}
	voting := NewVoting(raft.NewNetworkTransportWithConfig(&network), NewAppends(network), func() Trust { return Complete }, nil)
	cfg, store := raft.DefaultConfig(), raft.NewInmemStore()
	cfg.LocalID, cfg.LogOutput, cfg.CommitTimeout = id, io.Discard, time.Millisecond
	cfg.ShutdownOnRemove = false
	pacer := NewPacer(voting, known.Raft.Load)
	pacer.Log = slog.New(slog.NewTextHandler(&layer.logged, nil))
	r, err := raft.NewRaft(cfg, &raft.MockFSM{}, pacer.Watch(store), store, raft.NewInmemSnapshotStore(), pacer)
	if err != nil {
		t.Fatal(err)
	}
	known.Raft.Store(r)
	t.Cleanup(func() {
		if err := r.Shutdown().Error(); err != nil {
			t.Error(err)
		}
		voting.End()
	})
	return r
}

// startPair returns an elected leader, its follower, and the link between them, which is cut at first.
func startPair(t *testing.T, cut time.Duration) (leader, follower *raft.Raft, link *pipes) {
	link = newPipes()
	link.to, link.from = newPipes(), time.Now().Add(cut)
	link.to.to = link
	follower, leader = startPaced(t, "b", link.to), startPaced(t, "a", link)
	servers := []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b", Suffrage: raft.Nonvoter}}
	if err := leader.BootstrapCluster(raft.Configuration{Servers: servers}).Error(); err != nil {
		t.Fatal(err)
	}
	<-leader.LeaderCh()
	return leader, follower, link
}

func commit(t *testing.T, leader *raft.Raft, entries int) {
	for range entries {
		if err := leader.Apply([]byte("x"), 0).Error(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFollowerGetsItsEntriesWhenItIsBack(t *testing.T) {
	for _, away := range []time.Duration{30 * time.Second, 35 * time.Second} { // raft's own pause may fit one of them
		synctest.Test(t, func(t *testing.T) {
			leader, follower, link := startPair(t, away)
			commit(t, leader, 500)
			time.Sleep(time.Until(link.from) + 2*appendAgain)
			if log := link.logged.String(); log != "" {
				t.Errorf("a follower that is only away is logged: %s", log)
			}
			if got, want := follower.CommitIndex(), leader.LastIndex(); got != want {
				t.Errorf("after %v away, the follower has %d of %d entries", away, got, want)
			}
		})
	}
}

func TestIdleLeaderIsQuietAndCommitsAreQuick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower, link := startPair(t, 0)
		for range 10 {
			time.Sleep(1100 * time.Millisecond)
			commit(t, leader, 1)
			time.Sleep(5 * time.Millisecond)
			if got, want := follower.CommitIndex(), leader.LastIndex(); got != want {
				t.Errorf("after 5 ms the follower knows of %d commits of %d", got, want)
			}
		}
		if got := link.writes.Load(); got > 300 {
			t.Errorf("%d requests in 11 s, want at most 300 with heartbeats", got)
		}
	})
}

func TestIdleLeaderSendsOnTheBeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, link := startPair(t, 0)
		time.Sleep(time.Second) // the follower gets the first entries
		link.writes.Store(0)
		link.offBeat.Store(0)
		time.Sleep(10 * time.Second)
		if all, off := link.writes.Load(), link.offBeat.Load(); all == 0 || off > 0 {
			t.Errorf("%d of %d requests were sent off the beat, want some requests and all on the beat", off, all)
		}
	})
}

func TestFormerLeaderClosesItsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower, link := startPair(t, 0)
		if err := errors.Join(leader.AddVoter("b", "b", 0, 0).Error(), leader.DemoteVoter("a", 0, 0).Error()); err != nil {
			t.Fatal(err)
		}
		<-follower.LeaderCh()
		time.Sleep(time.Second)
		link.streams.mu.Lock()
		defer link.streams.mu.Unlock()
		for c := range link.streams.conns {
			if _, dialled := c.Conn.(counting); dialled {
				t.Error("a connection that the former leader dialled is open")
			}
		}
		if len(link.streams.conns) == 0 {
			t.Error("the connections of the new leader are closed")
		}
	})
}
