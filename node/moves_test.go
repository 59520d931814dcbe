package node_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// tenADay has a limit for each way to count that lasts longer than a test.
const tenADay = `domain: shop
policies:
  - {name: fixed, match: {path: /fixed}, key: [client], limits: [{algorithm: fixed_window, rate: 10/week}]}
  - {name: sliding, match: {path: /sliding}, key: [client], limits: [{algorithm: sliding_window, rate: 10/7d}]}
  - {name: log, match: {path: /log}, key: [client], limits: [{algorithm: sliding_log, rate: 10/d}]}
  - {name: token, match: {path: /token}, key: [client], limits: [{algorithm: token_bucket, rate: 10/d}]}
  - {name: leaky, match: {path: /leaky}, key: [client], limits: [{algorithm: leaky_bucket, rate: 10/d}]}
  - {name: permits, match: {path: /permits}, key: [client], limits: [{algorithm: concurrency, permits: 10, ttl: 1h}]}
`

var countedPaths = []string{"/fixed", "/sliding", "/log", "/token", "/leaky", "/permits"}

// A counted is keys whose hits a test keeps count of.
type counted struct {
	t        *testing.T
	clients  int
	admitted map[string]int
}

// ask has every client ask n times for every path, at one running node after the other, and
// fails the test if an answer is degraded.
func (c *counted) ask(nodes []*nodetest.Node, n int) {
	c.t.Helper()
	for i := range c.clients {
		for j, path := range countedPaths {
			key := fmt.Sprint(path, i)
			for k := range n {
				r := check(c.t, nodes[(i+j+k)%len(nodes)], "shop", "client", fmt.Sprint(i), "path", path)
				if r.GetDegraded() {
					c.t.Errorf("%s: %v", key, r)
				}
				if r.GetAllowed() {
					c.admitted[key]++
				}
			}
		}
	}
}

// expect fails the test unless each key was admitted so many times.
func (c *counted) expect(when string, want int) {
	c.t.Helper()
	for i := range c.clients {
		for _, path := range countedPaths {
			if key := fmt.Sprint(path, i); c.admitted[key] != want {
				c.t.Errorf("%s: %s was admitted %d times, want %d", when, key, c.admitted[key], want)
			}
		}
	}
}

// settled waits until every row has an owner and a replica among the running nodes, and
// none moves.
func settled(t *testing.T, c *nodetest.Cluster) {
	t.Helper()
	began := time.Now()
	poll.Eventually(t, "no row moves any more", func() error {
		n := c.Running()[0]
		table, err := n.Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
		if err != nil {
			return err
		}
		owned, replicated, moving := map[string]int{}, 0, 0
		for _, row := range table.GetRows() {
			if row.GetOwner() < 0 {
				return fmt.Errorf("a row has no owner")
			}
			owned[table.GetMembers()[row.GetOwner()].GetNodeId()]++
			if row.GetReplica() >= 0 {
				replicated++
			}
			if row.GetTarget() >= 0 {
				moving++
			}
		}
		if len(owned) != len(c.Running()) || moving > 0 || len(owned) > 1 && replicated < len(table.GetRows()) {
			return fmt.Errorf("rows by owner %v, %d with a replica, %d with a target", owned, replicated, moving)
		}
		return nil
	})
	t.Logf("rows have settled after %v", time.Since(began))
}

// replicated waits until everything that was admitted so far is at the replicas, by the nodes'
// own gauge.
func replicated(t *testing.T, c *nodetest.Cluster) {
	t.Helper()
	caughtUp(t, c.Running(), "weir_replica_lag_seconds")
}

// metric returns the value of a series, which is named with its labels.
func metric(n *nodetest.Node, series string) (float64, error) {
	r, err := http.Get("http://" + n.Addresses().HTTP + "/metrics")
	if err != nil {
		return 0, err
	}
	defer func() { _ = r.Body.Close() }()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return 0, err
	}
	_, value, _ := strings.Cut(string(text), "\n"+series+" ")
	return strconv.ParseFloat(strings.SplitN(value, "\n", 2)[0], 64)
}

// caughtUp waits until a gauge of lag says on every node that all changes up to this call are copied.
func caughtUp(t *testing.T, nodes []*nodetest.Node, gauge string) {
	t.Helper()
	began := time.Now()
	for _, n := range nodes {
		poll.Eventually(t, gauge+" of "+n.Config.NodeID, func() error {
			before := time.Since(began)
			lag, err := metric(n, gauge)
			if err != nil || lag >= before.Seconds() {
				return fmt.Errorf("lag %v after %v, %w", lag, before, err)
			}
			return nil
		})
	}
}

// Half of each limit is used; then every node is restarted, one after the other. Exactly
// the other half is left, whatever the algorithm.
func TestRollingRestartKeepsCounts(t *testing.T) { bubble.Run(t, testRollingRestartKeepsCounts) }

func testRollingRestartKeepsCounts(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], tenADay)
	settled(t, c)
	keys := &counted{t: t, clients: 20, admitted: map[string]int{}}
	keys.ask(c.Running(), 5)
	for _, n := range c.Nodes[:3] {
		began := time.Now()
		c.Leave(n)
		t.Logf("%s left after %v", n.Config.NodeID, time.Since(began))
		c.Restart(n)
		settled(t, c)
	}
	keys.expect("before the second half", 5)
	keys.ask(c.Running(), 7)
	keys.expect("at the end", 10)
}

// A cluster grows from one node to three and shrinks to one again: no key has more or less
// of its limit than before.
func TestGrowAndShrinkKeepCounts(t *testing.T) { bubble.Run(t, testGrowAndShrinkKeepCounts) }

func testGrowAndShrinkKeepCounts(t *testing.T) {
	c := nodetest.Start(t, 1)
	c.Apply(c.Nodes[0], tenADay)
	keys := &counted{t: t, clients: 20, admitted: map[string]int{}}
	keys.ask(c.Running(), 2)
	for _, id := range []string{"n2", "n3"} {
		c.Join(id)
		settled(t, c)
		keys.ask(c.Running(), 2)
	}
	keys.expect("with three nodes", 6)
	c.Leave(c.Nodes[2])
	keys.ask(c.Running(), 2)
	c.Leave(c.Nodes[1])
	c.Apply(c.Nodes[0], tenADay+"# the last node is a quorum\n")
	keys.ask(c.Running(), 4)
	keys.expect("at the end", 10)
}

// Every node is replaced by one of another name, as a deployment does it. Votes go along with the counts.
func TestReplacedNodesKeepTheQuorum(t *testing.T) {
	slow.Only(t)
	for _, size := range []int{1, 3} {
		bubble.Subtest(t, fmt.Sprint(size), func(t *testing.T) {
			c := nodetest.Start(t, size)
			c.Apply(c.Nodes[0], tenADay)
			for _, old := range c.Nodes[:size] {
				next := c.Join("new-" + old.Config.NodeID)
				settled(t, c)
				c.Leave(old)
				c.Apply(next, tenADay+"# without "+old.Config.NodeID+"\n")
			}
			poll.Eventually(t, "a node that has left is removed", func() error {
				_, err := c.Running()[0].Admin.RemoveMember(t.Context(), &weirv1.RemoveMemberRequest{NodeId: "n1"})
				return err
			})
		})
	}
}

// All three voters stop at once, and leave partitions and quorum to the fourth node.
func TestAllVotersStopTogether(t *testing.T) { bubble.Run(t, testAllVotersStopTogether) }

func testAllVotersStopTogether(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], tenADay)
	last := c.Join("n4")
	settled(t, c)
	var wg sync.WaitGroup
	for _, n := range c.Nodes[:3] {
		wg.Go(func() { c.Leave(n) })
	}
	wg.Wait()
	c.Apply(last, tenADay+"# alone\n")
	for _, series := range []string{`weir_moves_total{how="warm"}`, "weir_lease_seconds", `weir_raft_index{entry="applied"}`} {
		poll.Eventually(t, series+" to be positive", func() error {
			value, err := metric(last, series)
			if err == nil && value <= 0 {
				err = fmt.Errorf("it is %v", value)
			}
			return err
		})
	}
}

// A node is killed: once its rows have new owners, these know what it had admitted.
func TestKillKeepsCounts(t *testing.T) { bubble.Run(t, testKillKeepsCounts) }

func testKillKeepsCounts(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], tenADay)
	settled(t, c)
	keys := &counted{t: t, clients: 20, admitted: map[string]int{}}
	keys.ask(c.Running(), 5)
	replicated(t, c)
	c.Kill(c.Nodes[2])
	settled(t, c)
	c.Agree(poll.Patience) // until a node knows of the new owners its answers are degraded
	keys.ask(c.Running(), 7)
	keys.expect("at the end", 10)
}
