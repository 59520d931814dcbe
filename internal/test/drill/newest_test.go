//go:build slow

package drill

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
)

// fiveNodes starts five nodes, of which the first three found the cluster.
func fiveNodes(t *testing.T, args ...string) []*node {
	nodes := newCluster(t, 5, args...)
	for _, n := range nodes[:3] {
		n.Args = append(n.Args, "--bootstrap-expect", "3")
	}
	start(nodes[:3]...)
	start(nodes[3:]...)
	nodes[0].settles(5)
	return nodes
}

// One node crashes before the customers come. Later all lose power, and two boot late.
func TestLateNodesHaveTheNewestCounts(t *testing.T) {
	t.Parallel()
	nodes := fiveNodes(t, "--voters", "5", "--counts-wait", "20s")
	copiedLocally(nodes...)
	process.Stop(syscall.SIGKILL, nodes[0])
	chargeCustomers(nodes[1])
	copiedLocally(nodes[1:]...)
	process.Stop(syscall.SIGKILL, nodes...)
	began := time.Now()
	launch(nodes[:3]...)
	nodes[1].says("waiting for the counts of n4, n5")
	poll.Eventually(t, "the end of the wait", nodes[1].ready)
	if waited := time.Since(began); waited < 20*time.Second {
		t.Errorf("n2 is ready after %v", waited)
	}
	nodes[1].connect()
	answers, err := askCustomers(nodes[1], true)
	must(t, err)
	for k, r := range answers {
		if !r.GetDegraded() && r.GetRemaining() != uint64(1000-usedBy(k)) {
			t.Fatalf("customer %d has used %d, and the verdict is not degraded: %v", k, usedBy(k), r)
		}
	}
	start(nodes[3:]...)
	poll.Eventually(t, "the counts to come back", func() error { return exact(nodes[1]) })
}

func TestSnapshotBeatsARestoredDirectory(t *testing.T) {
	t.Parallel()
	n, old := newCluster(t, 1, "--snapshot", "file:"+volume.InMemory(t))[0], volume.InMemory(t)
	start(n)
	n.applied(quotas)
	process.Stop(syscall.SIGTERM, n)
	must(t, os.CopyFS(old, os.DirFS(n.Dir)))
	start(n)
	chargeCustomers(n)
	process.Stop(syscall.SIGTERM, n)
	must(t, os.RemoveAll(n.Dir))
	must(t, os.CopyFS(n.Dir, os.DirFS(old)))
	start(n)
	must(t, exact(n))
}

func TestSnapshotBeatsAnOldSurvivor(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3, "--bootstrap-expect", "3", "--snapshot", "file:"+volume.InMemory(t))
	start(nodes...)
	nodes[0].applied(quotas)
	copiedLocally(nodes...)
	process.Stop(syscall.SIGKILL, nodes[0])
	chargeCustomers(nodes[1])
	copied(nodes[1:]...)
	process.Stop(syscall.SIGKILL, nodes...)
	_, err := weir(t, "cluster", "recover", "--data-dir", nodes[0].Dir, "--yes")
	must(t, err)
	start(nodes[0])
	must(t, exact(nodes[0]))
}

func TestSingleNodeWithAClockThatIsBehind(t *testing.T) {
	t.Parallel()
	n, fault := newCluster(t, 1)[0], filepath.Join(t.TempDir(), "clock")
	n.Env = append(n.Env, "WEIR_CLOCK_FAULT="+fault)
	restart := func(by, logs string) {
		process.Stop(syscall.SIGTERM, n)
		must(t, os.WriteFile(fault, []byte(by), 0o600))
		start(n)
		poll.Eventually(t, "the log to say "+logs, poll.True(func() bool { return strings.Contains(n.Logged(), logs) }))
	}
	start(n)
	chargeCustomers(n)
	restart("0s", "have taken copies")
	restart("-1h", "clock is behind the local copy")
	must(t, exact(n))
	restart("0s", "")
	restart("-72h", "lies in the future")
	answers, err := askCustomers(n, true)
	must(t, err)
	for _, r := range answers {
		if !r.GetDegraded() {
			t.Fatalf("a verdict without the counts is not degraded: %v", r)
		}
	}
	restart("0s", "")
	must(t, exact(n))
}
