package integration

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// takeoverTime is longer than the replicas of a node that has crashed need to become the owners of its keys.
const takeoverTime = 15 * time.Second

func TestAFailoverKeepsTheUseOfTheDayAndTheMonth(t *testing.T) {
	bubble.Run(t, testAFailoverKeepsTheUseOfTheDayAndTheMonth)
}

func testAFailoverKeepsTheUseOfTheDayAndTheMonth(t *testing.T) {
	const clients = 60
	s := startMetered(t, 3, func(*node.Config) {})
	s.useAll("c", clients, 100)
	s.skipTo("2027-03-11")
	s.useAll("c", clients, 20)
	time.Sleep(time.Second) // the replicas lack at most the last 400 ms
	s.cluster.Kill(s.cluster.Nodes[2])
	time.Sleep(takeoverTime)
	s.useAll("c", clients, 3)

	isFailover := func(l *weirv1.Loss) bool { return l.GetCause() == "failover" }
	for _, tt := range []struct {
		period, by string
		used       int64
	}{
		{"2027-03-10", "day", 100},
		{"2027-03-11", "day", 23},
		{"2027-03", "month", 123},
		{"current", "total", 123},
	} {
		rows, err := s.ledgerRows(tt.period, tt.by)
		if err != nil || len(rows) != clients {
			t.Fatalf("%s by %s: got %d rows, %v; want %d", tt.period, tt.by, len(rows), err, clients)
		}
		takenOver := 0
		for _, row := range rows {
			if row.GetUsed() != tt.used {
				t.Errorf("%s by %s: %s has used %d, want %d", tt.period, tt.by, row.GetClientId(), row.GetUsed(), tt.used)
			}
			if slices.ContainsFunc(row.GetLosses(), isFailover) {
				takenOver++
			}
		}
		if tt.period == "2027-03-11" && takenOver == 0 {
			t.Error("no row of the day of the crash names a failover")
		}
	}
	for i := range clients {
		peek := apitest.Request("shop", "client", fmt.Sprint("c", i))
		peek.Peek = true
		v, err := s.cluster.Nodes[0].Limiter.Check(t.Context(), peek)
		if err != nil || v.GetRemaining() != 10000-123 {
			t.Errorf("client c%d has %d left, %v; want %d", i, v.GetRemaining(), err, 10000-123)
		}
	}
}

// A node crashes before its replicas have heard of any metered hit, and never returns to report that. The hits are gone,
// so the ledger must say at all times that it may lack them.
func TestAnEarlyCrashIsMarkedIfTheNodeNeverReturns(t *testing.T) {
	slow.Only(t)
	bubble.Subtest(t, "before the replicas are filled", func(t *testing.T) { testAnEarlyCrash(t, 0, "no-copy") })
	bubble.Subtest(t, "just after metering begins", func(t *testing.T) { testAnEarlyCrash(t, time.Minute, "removal") })
}

// testAnEarlyCrash applies the first metered policy after an uptime. In the end, a loss of a cause must cover the hits.
func testAnEarlyCrash(t *testing.T, uptime time.Duration, cause string) {
	const clients = 60
	s := &seller{policySite: policySite{T: t}}
	s.skipTo("2027-03-10")
	s.cluster = nodetest.Start(t, 3, func(c *node.Config) { c.Clock = s })
	first, killed := s.cluster.Nodes[0], s.cluster.Nodes[2]
	time.Sleep(uptime)
	s.cluster.Apply(first, meteredClients)
	s.useAll("c", clients, 100)
	used := time.Unix(0, s.Now()).UTC().Format(time.RFC3339)
	s.cluster.Kill(killed)
	time.Sleep(takeoverTime)
	s.useAll("c", clients, 1)

	// shortRowsHave expects a mark in each row that lacks the first hits.
	shortRowsHave := func(mark string) (short []*weirv1.LedgerRow) {
		t.Helper()
		rows, err := s.ledgerRows("2027-03-10", "day")
		if err != nil || len(rows) != clients {
			t.Fatalf("got %d rows, %v; want %d", len(rows), err, clients)
		}
		short = slices.DeleteFunc(rows, func(row *weirv1.LedgerRow) bool { return row.GetUsed() == 101 })
		if len(short) == 0 {
			t.Fatal("no row lacks hits, so the crash came too late for this test")
		}
		for _, row := range short {
			if !slices.Contains(row.GetMarks(), mark) {
				t.Errorf("got %v, want the mark %s", row, mark)
			}
		}
		return short
	}
	shortRowsHave("pending")
	s.skipTo("2027-03-12")
	time.Sleep(takeoverTime)
	shortRowsHave("pending")

	poll.Eventually(t, "the removal", func() error {
		_, err := first.Admin.RemoveMember(t.Context(), &weirv1.RemoveMemberRequest{NodeId: killed.ID()})
		return err
	})
	time.Sleep(takeoverTime)
	hasTheHits := func(l *weirv1.Loss) bool { return l.GetCause() == cause && l.GetFrom() <= used && used <= l.GetTo() }
	for _, row := range shortRowsHave("lost") {
		if !slices.ContainsFunc(row.GetLosses(), hasTheHits) {
			t.Errorf("got %v, want a loss of the cause %s that includes %s", row, cause, used)
		}
	}
	s.skipTo("2027-04-01")
	if cause == "no-copy" {
		s.visit("/v1/billing?domain=shop&since=1d", "", http.StatusServiceUnavailable, "weir losses accept")
		if _, err := weirv1.NewWatchClient(first.Conn).AcceptLosses(t.Context(), &weirv1.AcceptLossesRequest{}); err != nil {
			t.Fatal(err)
		}
	}
	s.visit("/v1/billing?domain=shop&since=1d", "", http.StatusOK, `"lossy":true`)
}
