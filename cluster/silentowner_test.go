package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// A silentOwner answers pings and decides nothing.
type silentOwner struct {
	weirv1.UnimplementedPeerServer
	process    *weirv1.NodeBoot
	overloaded bool
}

func (s *silentOwner) Ping(context.Context, *weirv1.PingRequest) (*weirv1.PingResponse, error) {
	return &weirv1.PingResponse{Receiver: s.process, Overloaded: s.overloaded}, nil
}

// startSilentOwner returns a member that is a silentOwner.
func startSilentOwner(t *testing.T, id string, overloaded bool) ring.Member {
	t.Helper()
	self := &peer.Identity{Process: event.Process{ID: id, Boot: 1}, ClusterID: func() string { return "c1" }}
	listener, err := peer.Listen("127.0.0.1:0", self)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	weirv1.RegisterPeerServer(server, &silentOwner{process: &weirv1.NodeBoot{NodeId: id, Boot: 1}, overloaded: overloaded})
	var served sync.WaitGroup
	served.Go(func() { _ = server.Serve(listener.GRPC()) }) // until Stop
	served.Go(func() {
		listener.ServeStreams(func(s *peer.Stream) {
			for {
				if _, err := s.Receive(); err != nil {
					return
				}
			}
		})
	})
	t.Cleanup(func() {
		server.Stop()
		if err := listener.Close(); err != nil {
			t.Error(err)
		}
		served.Wait()
	})
	return ring.Member{ID: id, Boot: 1, PeerAddr: listener.Addr().String(), State: ring.Up}
}

// withFullQueue has members route by a table whose last member is a silentOwner, and fills the
// queue of the first member to it.
func withFullQueue(t *testing.T, members []*member, owner func(p int) int) {
	t.Helper()
	table := tableOf(1, members, owner)
	last := startSilentOwner(t, "n9", false)
	table.Members = append(table.Members, last)
	for _, m := range members {
		m.TableApplied(table)
	}
	meet(t, members)
	rule := window(1, 1, bucket.FailLocal)
	for range 2 { // the first frame of the first call leaves
		c := new(exchange.Call)
		for i := range exchange.MaxQueued {
			c.Add(wire.Ask{Kind: wire.Take}, 0)
			c.Charge(hit(keyAt(1, i), rule), 0)
		}
		c.Ready(time.Since(members[0].began), time.Minute)
		members[0].peer(last.ID).Send(c)
	}
}

// The asked node is not overloaded itself. It learns from the owner's pings why no answer comes.
func TestOverloadedOwnerDeniesNoStrictKey(t *testing.T) {
	bubble.Run(t, testOverloadedOwnerDeniesNoStrictKey)
}

func testOverloadedOwnerDeniesNoStrictKey(t *testing.T) {
	for _, overloaded := range []bool{false, true} {
		members := startMembers(t, 1)
		table := tableOf(1, members, func(int) int { return 1 })
		table.Members = append(table.Members, startSilentOwner(t, "n9", overloaded))
		routeBy(t, members, table)
		rule := window(10, 1, bucket.FailClosed)
		rule.PartitionMode = bucket.PartitionStrict
		members[0].peer("n9").Note(0, exchange.BreakerRow)
		b := decide(members[0], time.Second, false, []bucket.Charge{hit(keyAt(1, 1), rule)})
		if it := b.Items[0]; it.Allowed || errors.Is(it.Err, charge.ErrShed) != overloaded {
			t.Errorf("the owner is overloaded = %t: got %+v, want an error only for overload, and else a denial", overloaded, it)
		}
	}
}
