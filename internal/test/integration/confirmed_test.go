package integration

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/sales"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var crashes = flag.Int("crashes", 1, "runs of TestConfirmedCallsOutlastACrash")

// startSales starts three nodes on hosts of their own, and waits until their replicas are in sync.
func startSales(t *testing.T) (*nodetest.Cluster, *sales.Books) {
	c := nodetest.Start(t, 3, func(c *node.Config) {
		host := "127.0.1." + c.NodeID[1:]
		c.GRPCAddr, c.PeerAddr, c.GossipAddr, c.Watch = host+":9070", host+":9072", host+":9073", false
	})
	c.Apply(c.Nodes[0], sales.Policy)
	time.Sleep(10 * time.Second)
	books := new(sales.Books)
	for _, n := range c.Nodes {
		books.Nodes = append(books.Nodes, nodetest.Dial(t, n.Addresses().GRPC))
	}
	return c, books
}

func hostOf(n *nodetest.Node) netip.Addr { return netip.MustParseAddrPort(n.Addresses().Peer).Addr() }

// counted returns the sum of a counter at some nodes. If it has a label, value selects the series.
func counted(t *testing.T, name, value string, nodes ...*nodetest.Node) (sum float64) {
	for _, n := range nodes {
		families, err := n.Config.Registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if f.GetName() == name && (value == "" || m.GetLabel()[0].GetValue() == value) {
					sum += m.GetCounter().GetValue()
				}
			}
		}
	}
	return sum
}

func unreplicatedCalls(t *testing.T, nodes ...*nodetest.Node) float64 {
	return counted(t, "weir_unreplicated_calls_total", "", nodes...)
}

func TestConfirmedCallsOutlastACrash(t *testing.T) {
	for seed := range uint64(*crashes) {
		bubble.Subtest(t, fmt.Sprint(seed), func(t *testing.T) { crashUnderSales(t, seed, false) })
		bubble.Subtest(t, fmt.Sprint(seed, " during hand-overs"), func(t *testing.T) {
			if *crashes == 1 {
				slow.Only(t)
			}
			crashUnderSales(t, seed, true)
		})
	}
}

// The seed chooses the node, whether it keeps its disk, whether its connections end or go silent, and when it returns.
// With moving, a fourth node joins, and the crash comes when that has got a part of its 256 partitions.
func crashUnderSales(t *testing.T, seed uint64, moving bool) {
	random := rand.New(rand.NewPCG(seed, 0))
	c, books := startSales(t)
	// With this delay, each crash meets several calls that are under way.
	bubble.Network().Add(memnet.Fault{Delay: 3 * time.Millisecond})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	stop := books.Start(ctx, seed, 25, 30*time.Millisecond) // about 500 calls a second
	time.Sleep(time.Second + time.Duration(random.Int64N(int64(time.Second))))
	if got := unreplicatedCalls(t, c.Nodes...); got != 0 {
		t.Errorf("%v calls were answered without their replica before the crash", got)
	}

	killed, losesDisk, silent := c.Nodes[seed%3], seed/3%2 == 0, seed/6%2 == 0
	if moving {
		handedOver := func() float64 { return counted(t, "weir_moves_total", "handed_over", c.Running()...) }
		before, part := handedOver(), float64(1+random.IntN(128))
		joined := c.Join("n4")
		for handedOver()-before < part && ctx.Err() == nil {
			time.Sleep(20 * time.Millisecond)
		}
		if moved := handedOver() - before; moved < part || moved >= 256 {
			t.Errorf("%v partitions have moved before the crash, want from %v to 255", moved, part)
		}
		if seed%4 == 3 {
			killed = joined
		}
	}
	if silent {
		host := hostOf(killed)
		bubble.Network().Add(memnet.Fault{From: host, OpenOnly: true, Drop: true}, memnet.Fault{To: host, OpenOnly: true, Drop: true})
	}
	t.Logf("node %s crashes at %s", killed.Config.NodeID, time.Now().Format("04:05.000"))
	c.Kill(killed)
	if losesDisk {
		if err := os.RemoveAll(killed.Config.DataDir); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Duration(random.Int64N(int64(10 * time.Second))))
	back := c.Restart(killed)
	time.Sleep(time.Second)
	stop()
	time.Sleep(takeoverTime)
	if err := books.Compare(ctx, back.Conn); err != nil {
		t.Error(err)
	}
}

// A new replica refuses a partition until it has the new table, so calls may be answered without it during a move.
func TestCallsCountOnceWhilePartitionsMove(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, func(t *testing.T) {
		c, books := startSales(t)
		stop := books.Start(t.Context(), 1, 10, 50*time.Millisecond)
		joined := c.Join("n4")
		time.Sleep(3 * time.Second)
		c.Leave(joined)
		time.Sleep(5 * time.Second)
		during := unreplicatedCalls(t, c.Running()...)
		const most = 16
		if all := during + unreplicatedCalls(t, joined); all > most {
			t.Errorf("%v of about 1,600 calls were answered without their replica during the moves, want at most %d", all, most)
		}
		time.Sleep(time.Second)
		stop()
		if got := unreplicatedCalls(t, c.Running()...) - during; got != 0 {
			t.Errorf("%v calls were answered without their replica after the moves", got)
		}
		if err := books.Compare(t.Context(), c.Nodes[0].Conn); err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyKeyedCallsWaitForTheReplica(t *testing.T) {
	bubble.Run(t, testOnlyKeyedCallsWaitForTheReplica)
}

func testOnlyKeyedCallsWaitForTheReplica(t *testing.T) {
	const clients, roundTrip = 30, 2 * memnet.Latency
	c, _ := startSales(t)
	// times reports a hit for each client at once, and returns how long the calls took, in order.
	times := func(key string, timeout, spacing time.Duration) (took []time.Duration) {
		ended := make(chan time.Duration, clients)
		for i := range clients {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				in, began := apitest.Request("sales", "client", fmt.Sprint(i)), time.Now()
				in.Report, in.IdempotencyKey = true, key
				v, err := c.Nodes[0].Limiter.Check(ctx, in)
				if err != nil || v.GetDegradedReason() != weirv1.DegradedReason_DEGRADED_REASON_UNSPECIFIED {
					t.Errorf("key %q: got %v, %v; want an exact answer", key, v, err)
				}
				ended <- time.Since(began)
			}()
			time.Sleep(spacing)
		}
		for range clients {
			took = append(took, <-ended)
		}
		slices.Sort(took)
		return took
	}
	times("", time.Second, 0) // gives the rows their names
	plain, keyed := times("", time.Second, 7*roundTrip)[clients/2], times("a", time.Second, 7*roundTrip)[clients/2]
	if keyed != plain+roundTrip {
		t.Errorf("the median is %v with a key and %v without, want a difference of %v", keyed, plain, roundTrip)
	}

	// The asked node reaches both others, which do not reach each other.
	bubble.Network().Cut(hostOf(c.Nodes[1]), hostOf(c.Nodes[2]))
	times("short deadline", 20*time.Millisecond, 0)
	waited := make(chan time.Duration)
	go func() { waited <- slices.Max(times("b", time.Second, 0)) }()
	if got := slices.Max(times("", time.Second, roundTrip)); got > plain+roundTrip {
		t.Errorf("a plain call took %v beside calls that wait", got)
	}
	if got := <-waited; got < 100*time.Millisecond || got > 110*time.Millisecond {
		t.Errorf("the first calls waited up to %v for a replica that is cut off, want 100ms", got)
	}
	before := unreplicatedCalls(t, c.Nodes...)
	if got := slices.Max(times("c", time.Second, 0)); got > 10*roundTrip {
		t.Errorf("a call waited %v for a replica that is known to be late", got)
	}
	if got := unreplicatedCalls(t, c.Nodes...); got <= before || before == 0 {
		t.Errorf("the metric went from %v to %v, want it to count each round of calls", before, got)
	}
}

func TestTheGoClientsChecksDoNotWaitForItsReservations(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c, _ := startSales(t)
		weir, err := client.New([]string{c.Nodes[0].Addresses().GRPC})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = weir.Close() }()
		bubble.Network().Cut(hostOf(c.Nodes[1]), hostOf(c.Nodes[2]))
		var callers sync.WaitGroup
		for i := range 100 {
			request := client.Request{Domain: "sales", Attributes: []client.Attribute{client.Attr("client", fmt.Sprint(i))}}
			callers.Go(func() {
				if _, err := weir.Reserve(t.Context(), request); err != nil {
					t.Error(err)
				}
			})
			callers.Go(func() {
				defer bubble.Within(t, 10*time.Millisecond)("a check")
				if _, err := weir.Check(t.Context(), request); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(memnet.Latency)
		}
		callers.Wait()
	})
}

func TestAKeyOutlastsAChangeOfPlanAndACrash(t *testing.T) {
	slow.Only(t)
	for _, mode := range []string{"partition_mode: balanced", "partition_mode: strict"} {
		bubble.Subtest(t, mode, func(t *testing.T) { repeatAfterAChangeOfPlanAndACrash(t, mode) })
	}
}

func repeatAfterAChangeOfPlanAndACrash(t *testing.T, mode string) {
	const clients, report = 30, `"hits":500,"report":true,"idempotency_key":"k"`
	s := startMetered(t, 3, func(*node.Config) {})
	s.cluster.Apply(s.cluster.Nodes[0], strings.ReplaceAll(plansWithAFreeOne, "meter: true", "meter: true, "+mode))
	each := func(do func(id string)) {
		time.Sleep(3 * time.Second)
		for i := range clients {
			do(fmt.Sprint("c", i))
		}
	}
	each(func(id string) { s.set(id, `{"tier":"pro"}`) })
	each(func(id string) { s.call(id, report) })
	each(func(id string) { s.set(id, `{"tier":"team"}`) })
	s.cluster.Kill(s.cluster.Nodes[2])
	each(func(id string) { s.call(id, report) })
	time.Sleep(takeoverTime)
	s.cluster.Restart(s.cluster.Nodes[2])
	each(func(id string) {
		if got := s.billed(id); got != 500 {
			t.Errorf("%s is billed %d, want 500", id, got)
		}
	})
}

// More frames wait than an owner may hold, and half of their callers give up meanwhile.
func TestManyCallsThatWaitForASlowReplicaCountOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const calls, clients = 400, 20
		c, _ := startSales(t)
		names := clientsElsewhere(t, c.Nodes[0], clients) // so that every call needs the slow link
		report := func(ctx context.Context, i int) error {
			in := apitest.Request("sales", "client", names[i%clients])
			in.Report, in.IdempotencyKey = true, fmt.Sprint(i)
			_, err := c.Nodes[0].Limiter.Check(ctx, in)
			return err
		}
		second, third, delay := hostOf(c.Nodes[1]), hostOf(c.Nodes[2]), 20*time.Millisecond
		bubble.Network().Add(memnet.Fault{From: second, To: third, Delay: delay}, memnet.Fault{From: third, To: second, Delay: delay})
		var callers sync.WaitGroup
		for i := range calls {
			callers.Go(func() {
				if i/clients%2 == 0 {
					ctx, cancel := context.WithCancel(t.Context())
					time.AfterFunc(delay, cancel)
					_ = report(ctx, i) // it is repeated in any case
				}
				if err := report(t.Context(), i); err != nil {
					t.Errorf("report %d: %v", i, err)
				}
			})
			time.Sleep(memnet.Latency)
		}
		callers.Wait()
		if unreplicatedCalls(t, c.Nodes...) == 0 {
			t.Error("the metric has not counted the calls that could not wait")
		}
		time.Sleep(2 * time.Second)
		page, err := weirv1.NewWatchClient(c.Nodes[0].Conn).GetLedger(t.Context(), &weirv1.GetLedgerRequest{Domain: "sales"})
		if err != nil || len(page.GetRows()) != clients {
			t.Fatalf("got %v, %v; want %d rows", page, err, clients)
		}
		for _, row := range page.GetRows() {
			if row.GetUsed() != calls/clients {
				t.Errorf("got %v, want %d hits", row, calls/clients)
			}
		}
	})
}
