package node

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/api/httpapi"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/node/internal/subsystem/member"
	"github.com/weir-io/weir/node/internal/subsystem/watching"
	"github.com/weir-io/weir/ring"
)

// A noLog is the replicated log of a cluster node that is never started.
type noLog struct {
	cluster.Log
	cluster.Founder
	cluster.Proposer
}

// withUndeliveredHit returns a cluster node that has admitted a hit on its right, for an owner that has no address.
func withUndeliveredHit(t *testing.T, peers *peer.Listener, log *slog.Logger) *cluster.Node {
	t.Helper()
	table := ring.Empty(1)
	table.Members = []ring.Member{{ID: "n1", Boot: 1, State: ring.Up}, {ID: "n2", Boot: 1, State: ring.Up}}
	table.Rows[0] = ring.Row{Owner: 1, Replica: ring.None, Target: ring.None}
	c, err := cluster.New(cluster.Config{
		Self: table.Members[0], Store: bucket.NewStore(bucket.Config{Memory: 1 << 20}), OverlayMemory: 1 << 20,
		Clock: clock.NewSystem(), Listener: peers, Log: noLog{}, Founder: noLog{}, Proposer: noLog{}, Logger: log,
	})
	if err != nil {
		t.Fatal(err)
	}
	c.TableApplied(table)
	time.Sleep(time.Minute) // a new process has no rights at first
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 10, Period: time.Hour}, Version: 1, FailMode: bucket.FailLocal}
	b := &charge.Batch{Charges: []bucket.Charge{{Rule: rule, Hits: 1}}, Statuses: make([]bucket.Status, 1), Items: []charge.Item{{End: 1}}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if c.Forwarder().Decide(ctx, b); !b.Items[0].Allowed {
		t.Fatalf("the hit was not admitted: %+v, %+v", b.Items[0], b.Statuses[0])
	}
	return c
}

func TestStalledClientLeavesTheClusterItsTime(t *testing.T) {
	peers, err := peer.Listen("127.0.0.1:0", &peer.Identity{}) // outside the bubble, whose clock a socket would stop
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = peers.Close() }()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		http := httpapi.New(httpapi.Config{})
		n := &instance{log: slog.New(slog.NewTextHandler(&log, nil)), servers: []server{{service: http}}, watching: &watching.Watching{}}
		n.member = &member.Member{Cluster: withUndeliveredHit(t, peers, n.log), Buckets: bucket.NewStore(bucket.Config{Memory: 1 << 20})}
		clients := bufconn.Listen(1024)
		n.wg.Go(func() { _ = http.Serve(clients) })
		stalled, err := clients.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = stalled.Close() }()
		if _, err := io.WriteString(stalled, "POST /v1/check HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n{"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		began := time.Now()
		if err := n.stopDeciding(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(log.String(), "client calls were cancelled") {
			t.Fatalf("the client did not use finishTime up:\n%s", log.String())
		}
		if waited := time.Since(began) - finishTime; waited <= 0 || waited > peersTime {
			t.Errorf("the cluster waited %v for the owner of its hit, want more than 0 and at most %v", waited, peersTime)
		}
	})
}
