package node_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A fourth node joins and one leaves while clients are at work: every call is
// answered by an owner, and all nodes soon route by the same table.
func TestJoinAndLeaveUnderLoad(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testJoinAndLeaveUnderLoad)
}

func testJoinAndLeaveUnderLoad(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], threeADay)

	var limiters atomic.Pointer[[]weirv1.LimiterClient]
	use := func() {
		var all []weirv1.LimiterClient
		for _, n := range c.Running() {
			all = append(all, n.Limiter)
		}
		limiters.Store(&all)
	}
	use()
	l := startLoad(t, 16, loadClient{
		pace:     pace,
		limiters: func() []weirv1.LimiterClient { return *limiters.Load() },
		request: func(r *rand.Rand) *weirv1.CheckRequest {
			return &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client", strconv.Itoa(r.IntN(5000)))}
		},
	})
	l.WaitChecks(t, 500)

	joined := c.Join("n4")
	c.WaitReady()
	c.Agree(poll.Patience)
	use()
	l.WaitChecks(t, 500)

	// The one that leaves gets no new calls of these clients; those under way when it
	// stops must still be answered.
	leaving := c.Nodes[1]
	all := *limiters.Load()
	without := make([]weirv1.LimiterClient, 0, len(all))
	for _, lim := range all {
		if lim != leaving.Limiter {
			without = append(without, lim)
		}
	}
	limiters.Store(&without)
	c.Leave(leaving)
	c.WaitReady()
	c.Agree(poll.Patience)
	l.WaitChecks(t, 500)
	l.Stop()

	if n, err := l.Failures(); n != 0 {
		t.Errorf("%d of %d calls failed, the first: %v", n, l.checks.Load(), err)
	}
	l.WantUndegraded(t)
	if owned := ownedBy(t, joined); owned["n4"] == 0 || owned["n2"] != 0 {
		t.Errorf("rows by owner: %v, want some at n4, none at n2", owned)
	}
}

// ownedBy counts the rows of each member, as one node sees it.
func ownedBy(t *testing.T, n *nodetest.Node) map[string]int {
	t.Helper()
	table, err := n.Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
	if err != nil {
		t.Fatal(err)
	}
	owned := map[string]int{}
	for _, row := range table.GetRows() {
		if row.GetOwner() >= 0 {
			owned[table.GetMembers()[row.GetOwner()].GetNodeId()]++
		}
	}
	return owned
}

// The table is the leader's: every node routes by the same rows at the same epoch.
func TestOneTableForAll(t *testing.T) { bubble.Run(t, testOneTableForAll) }

func testOneTableForAll(t *testing.T) {
	c := nodetest.Start(t, 3)
	settled(t, c)
	c.Agree(poll.Patience)
	first, err := c.Nodes[0].Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if len(first.GetRows()) != 1024 || first.GetEpoch() == 0 {
		t.Fatalf("%d rows at epoch %d, want 1024 at an index of the log", len(first.GetRows()), first.GetEpoch())
	}
	for _, n := range c.Nodes[1:] {
		other, err := n.Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
		if err != nil {
			t.Fatal(err)
		}
		for p, row := range other.GetRows() {
			if row.GetOwner() != first.GetRows()[p].GetOwner() || row.GetReplica() != first.GetRows()[p].GetReplica() {
				t.Fatalf("row %d at %s: %v, at n1: %v", p, n.Config.NodeID, row, first.GetRows()[p])
			}
		}
	}
}

// An owner dies: every call is still answered, by fail_mode until the table moves its
// rows, and then by their new owners.
func TestOwnerKilled(t *testing.T) { bubble.Run(t, testOwnerKilled) }

func testOwnerKilled(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], threeADay)
	client := loadClient{
		pace:     pace,
		limiters: func() []weirv1.LimiterClient { return []weirv1.LimiterClient{c.Nodes[0].Limiter, c.Nodes[1].Limiter} },
		request: func(r *rand.Rand) *weirv1.CheckRequest {
			return &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client", strconv.Itoa(r.IntN(5000)))}
		},
	}
	meanwhile := startLoad(t, 16, client)
	meanwhile.WaitChecks(t, 200)
	killed := time.Now()
	c.Kill(c.Nodes[2])
	c.WaitReady() // the table names the two that live
	t.Logf("the table is without the dead owner after %v", time.Since(killed))
	meanwhile.Stop()
	t.Logf("%d of %d answers were degraded meanwhile, the slowest took %v", meanwhile.degraded.Load(), meanwhile.checks.Load(), time.Duration(meanwhile.slowest.Load()))
	afterwards := startLoad(t, 16, client)
	afterwards.WaitChecks(t, 500)
	afterwards.Stop()
	for _, l := range []*load{meanwhile, afterwards} {
		if n, err := l.Failures(); n != 0 {
			t.Errorf("%d of %d calls failed, the first: %v", n, l.checks.Load(), err)
		}
	}
	if meanwhile.degraded.Load() == 0 {
		t.Errorf("none of %d answers was degraded while an owner was dead", meanwhile.checks.Load())
	}
	if d := afterwards.degraded.Load(); d != 0 {
		t.Errorf("%d of %d answers were degraded although the rows had moved", d, afterwards.checks.Load())
	}
}

// The last node that is up has no peer to hand its rows to: it stops at once, and finds its rows
// again when it comes back.
func TestTheLastOneLeaves(t *testing.T) { bubble.Run(t, testTheLastOneLeaves) }

func testTheLastOneLeaves(t *testing.T) {
	c := nodetest.Start(t, 1)
	first := c.Nodes[0]
	second := c.Join("n2")
	c.WaitReady()
	c.Kill(second)
	c.WaitReady() // the table gives all rows to the first
	began := time.Now()
	c.Leave(first)
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("stopping took %v", took)
	}
	again := c.Restart(first)
	nodetest.Eventually(t, "it owns all rows again", func() error {
		if owned := ownedBy(t, again); owned["n1"] != 1024 {
			return fmt.Errorf("rows by owner: %v", owned)
		}
		return nil
	})
}

// A whole cluster that is stopped at once stops soon: the last ones have no quorum to
// leave the table by, and no peer to hand their rows to.
func TestAllLeaveAtOnce(t *testing.T) { bubble.Run(t, testAllLeaveAtOnce) }

func testAllLeaveAtOnce(t *testing.T) {
	c := nodetest.Start(t, 3)
	began := time.Now()
	var wg sync.WaitGroup
	for _, n := range c.Nodes {
		wg.Go(func() { c.Leave(n) })
	}
	wg.Wait()
	if took := time.Since(began); took > 15*time.Second {
		t.Errorf("it took %v", took)
	}
	// All nodes restart together.
	for _, n := range c.Nodes[:3] {
		c.StartAgain(n)
	}
	c.WaitReady()
}

// Without a quorum policies and table stand still: a change fails soon and says who is
// missing, and checks are answered as before.
func TestWithoutAQuorum(t *testing.T) { bubble.Run(t, testWithoutAQuorum) }

func testWithoutAQuorum(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], threeADay)
	left := c.Nodes[0]
	c.Kill(c.Nodes[1])
	c.Kill(c.Nodes[2])
	done := bubble.Within(t, 3*time.Second)
	_, err := left.Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: threeADay}}})
	done("the refusal")
	refuses(t, "a change without a quorum", err, codes.Unavailable, "n2")
	refuses(t, "a change without a quorum", err, codes.Unavailable, "n3")
	for i := range 50 {
		r := check(t, left, "shop", "client", strconv.Itoa(i))
		if r.GetPolicy() != "per-client" {
			t.Errorf("client %d: %v", i, r)
		}
	}
}

// Clients that ask the very node that leaves are answered by it until the end and then by
// the others: they see no error and no degraded answer.
func TestClientsOfALeavingNode(t *testing.T) { bubble.Run(t, testClientsOfALeavingNode) }

func testClientsOfALeavingNode(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], threeADay)
	leaving := c.Nodes[0]
	addrs := []string{leaving.Addresses().GRPC, c.Nodes[1].Addresses().GRPC, c.Nodes[2].Addresses().GRPC}
	stop := make(chan struct{})
	var asked, degraded atomic.Int64
	var wg sync.WaitGroup
	for i := range 16 {
		weir, err := client.New(addrs)
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			defer func() { _ = weir.Close() }()
			tick := time.NewTicker(pace)
			defer tick.Stop()
			r := rand.New(rand.NewPCG(2, uint64(i)))
			for {
				v, err := weir.Check(context.Background(), client.Request{Domain: "shop", Attributes: []client.Attribute{client.Attr("client", strconv.Itoa(r.IntN(5000)))}})
				asked.Add(1)
				switch {
				case err != nil:
					t.Errorf("check: %v", err)
				case v.Degraded:
					degraded.Add(1)
				}
				select {
				case <-stop:
					return
				case <-tick.C:
				}
			}
		})
	}
	waitFor := func(more int64) {
		want := asked.Load() + more
		nodetest.Eventually(t, "more checks", func() error {
			if asked.Load() < want {
				return context.DeadlineExceeded
			}
			return nil
		})
	}
	waitFor(300)
	c.Leave(leaving)
	waitFor(300)
	close(stop)
	wg.Wait()
	if degraded.Load() > 0 {
		t.Errorf("%d of %d answers were degraded", degraded.Load(), asked.Load())
	}
}

// Two nodes have one voter. If that dies, the other goes on with its half of each limit, and says so.
func TestOneOfTwoDies(t *testing.T) { bubble.Run(t, testOneOfTwoDies) }

func testOneOfTwoDies(t *testing.T) {
	c := nodetest.Start(t, 2)
	c.Apply(c.Nodes[0], "domain: shop\npolicies:\n  - {name: p, key: [client], partition_mode: balanced, limits: [{algorithm: sliding_log, rate: 10/day}]}\n")
	left := c.Nodes[1]
	c.Kill(c.Nodes[0])
	for client := range 20 {
		peek := &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client", strconv.Itoa(client)), Peek: true}
		nodetest.Eventually(t, "it answers on its right", func() error {
			if r, err := left.Limiter.Check(t.Context(), peek); !r.GetDegraded() || r.GetRemaining() != 5 {
				return errors.Join(err, fmt.Errorf("verdict %v", r))
			}
			return nil
		})
		for i := range 6 {
			if r := check(t, left, "shop", "client", strconv.Itoa(client)); r.GetAllowed() != (i < 5) || !r.GetDegraded() {
				t.Errorf("client %d, check %d: %v, want five degraded ones allowed", client, i, r)
			}
		}
	}
	if got, err := metric(left, "weir_overlay_buckets"); got != 20 {
		t.Errorf("weir_overlay_buckets is %v, %v; want 20", got, err)
	}
	degraded := 0.0
	for _, reason := range []string{"unleased", "replica", "own_right"} {
		got, err := metric(left, `weir_degraded_total{reason="`+reason+`"}`)
		if degraded += got; err != nil {
			t.Error(err)
		}
	}
	if degraded < 120 {
		t.Errorf("weir_degraded_total is %v, want the 120 checks at least", degraded)
	}
}

// A node that comes back to a cluster without a quorum answers by its right, and says that
// it is not ready.
func TestBackWithoutAQuorum(t *testing.T) { bubble.Run(t, testBackWithoutAQuorum) }

func testBackWithoutAQuorum(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], threeADay+"    partition_mode: balanced\n")
	for _, n := range c.Nodes {
		c.Kill(n)
	}
	n := c.StartAgain(c.Nodes[1])
	admitted := 0
	for i := range 3 {
		var r *weirv1.CheckResponse
		nodetest.Eventually(t, "it answers", func() (err error) {
			r, err = n.Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client", "a")})
			return err
		})
		if r.GetPolicy() != "per-client" || !r.GetDegraded() || r.GetDegradedReason() != weirv1.DegradedReason_DEGRADED_REASON_OWN_RIGHT {
			t.Errorf("check %d: %v, want one by per-client on its own right", i, r)
		}
		if r.GetAllowed() {
			admitted++
		}
	}
	if admitted != 1 {
		t.Errorf("%d admitted, want its right: 1 of 3 a day, as one of three", admitted)
	}
	if err := n.Ready(); !errtest.Contains(err, "there is no leader") {
		t.Errorf("the node is ready without a leader to give it its rows, or the error is wrong: %v", err)
	}
	c.StartAgain(c.Nodes[0])
	c.StartAgain(c.Nodes[2])
	c.WaitReady()
	nodetest.Eventually(t, "an owner's answer", func() error { // its table may still name their earlier processes
		r := check(t, n, "shop", "client", "b") // it is cold if the nodes died before their first copy
		if r.GetDegraded() && r.GetDegradedReason() != weirv1.DegradedReason_DEGRADED_REASON_COLD {
			return fmt.Errorf("with the others back: %v", r)
		}
		return nil
	})
}
