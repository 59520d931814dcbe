package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
)

// breakAuditLog puts a folder in the place of a node's audit file, which the node then cannot open for writing.
func breakAuditLog(t *testing.T, n *nodetest.Node) (repair func()) {
	t.Helper()
	path := filepath.Join(n.Config.DataDir, "audit.jsonl")
	poll.Eventually(t, "the audit file to be replaced", func() error {
		_ = os.Remove(path) // Mkdir fails if the file is still there
		return os.Mkdir(path, 0o700)
	})
	return func() {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLeaderWithoutAnAuditLogTransfersTheLead(t *testing.T) {
	for _, healthy := range []int{1, 2} {
		bubble.Subtest(t, []string{1: "to the first follower", 2: "to the second follower"}[healthy], func(t *testing.T) {
			c := nodetest.Start(t, 3)
			c.Apply(c.Nodes[0], hundredADay)
			settled(t, c)
			chargeShared(t, c, 3)
			voters := votersOf(t, c)
			breakAuditLog(t, voters[0])
			breakAuditLog(t, voters[3-healthy])
			time.Sleep(time.Second) // the nodes notice it
			began := time.Now()
			poll.Within(t, 29*time.Second, "a change", func() error { return auditedChange(t, voters[healthy], 1) })
			t.Logf("changes work after %v", time.Second+time.Since(began))
			wantCounts(t, voters[0].Limiter, 3)
		})
	}
}

func TestLeadStaysWhileNoVoterHasAnAuditLog(t *testing.T) {
	bubble.Run(t, testLeadStaysWhileNoVoterHasAnAuditLog)
}

func testLeadStaysWhileNoVoterHasAnAuditLog(t *testing.T) {
	var log lines
	c := nodetest.Start(t, 3, loggingTo(&log))
	healthy := c.Join("n4") // it does not vote
	voters := votersOf(t, c)
	elections := func() int { return strings.Count(log.String(), "leader elected") }
	before := elections()
	breakAuditLog(t, voters[0])
	breakAuditLog(t, voters[1])
	repair := breakAuditLog(t, voters[2])
	time.Sleep(20 * time.Second)
	if got := elections() - before; got != 0 {
		t.Errorf("the nodes logged %d elections, want none", got)
	}
	if err := auditedChange(t, healthy, 1); !errtest.Contains(err, "audit log cannot be written") {
		t.Errorf("a change: %v, want a refusal that names the audit log", err)
	}

	repair()
	poll.Within(t, 30*time.Second, "a change", func() error { return auditedChange(t, healthy, 1) })
}

// Voters that cannot write their data directories could elect no other leader, and checks would be degraded without one.
func TestLeadStaysWhileMostDataDirsAreUnusable(t *testing.T) {
	bubble.Run(t, testLeadStaysWhileMostDataDirsAreUnusable)
}

func testLeadStaysWhileMostDataDirsAreUnusable(t *testing.T) {
	c := nodetest.Start(t, 3)
	voters := votersOf(t, c)
	for _, n := range voters[:2] {
		breakAuditLog(t, n)
		if err := os.Remove(filepath.Join(n.Config.DataDir, "node.json")); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(10 * time.Second)
	if now := votersOf(t, c); now[0] != voters[0] {
		t.Errorf("%s leads, want %s", now[0].ID(), voters[0].ID())
	}
}
