//go:build slow

package drill

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/sales"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var (
	crashes = flag.Int("crashes", 0, "runs of TestConfirmedCallsOutlastAKill")
	other   = flag.String("other", "", "absolute path of the binary that TestConfirmedCost compares with")
)

// startSales starts three nodes of a binary, and waits until their replicas are in sync.
func startSales(t *testing.T, binary string) []*node {
	nodes := newCluster(t, 3, "--bootstrap-expect", "3")
	for _, n := range nodes {
		n.Launch(binary)
	}
	for _, n := range nodes {
		n.Await(t, n.ID+" to be ready", n.ready)
		n.connect()
	}
	nodes[0].applied(sales.Policy)
	_, err := weir(t, "cluster", "wait", "--addr", nodes[0].GRPC)
	must(t, err)
	return nodes
}

func TestConfirmedCallsOutlastAKill(t *testing.T) {
	if *crashes == 0 {
		t.Skip("run `make crashes`")
	}
	for run := range *crashes {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			nodes, books := startSales(t, *binary), new(sales.Books)
			for _, n := range nodes {
				books.Nodes = append(books.Nodes, nodetest.Dial(t, n.GRPC))
			}
			stop := books.Start(t.Context(), uint64(run), 25, 48*time.Millisecond) // about 500 calls a second
			time.Sleep(2 * time.Second)
			killed := nodes[run%3]
			process.Stop(syscall.SIGKILL, killed)
			if run%2 == 0 {
				must(t, os.RemoveAll(killed.Dir))
			}
			time.Sleep(time.Duration(run%10) * time.Second)
			start(killed)
			stop()
			sharing(nodes...)
			poll.Eventually(t, "the bills", func() error { return books.Compare(t.Context(), books.Nodes[(run+1)%3]) })
		})
	}
}

// TestConfirmedCost prints the rates of metered calls on three nodes, as ratios to those of another binary.
func TestConfirmedCost(t *testing.T) {
	if *other == "" {
		t.Skip("run `make bench NAME=confirmed OTHER=path/to/weir`")
	}
	ours, theirs := startSales(t, *binary), startSales(t, *other)
	for _, kind := range []string{"check", "keyed report", "reservation and settlement"} {
		for _, callers := range []int{1, 64} {
			var ratios []float64
			for range 15 {
				ratios = append(ratios, meteredCalls(t, ours, kind, callers)/meteredCalls(t, theirs, kind, callers))
			}
			slices.Sort(ratios)
			t.Logf("%s, %d callers: %.2f is the median of %.2f", kind, callers, ratios[len(ratios)/2], ratios)
		}
	}
	for _, n := range ours {
		t.Logf("%s has answered %v calls without their replica", n.ID, n.metric("weir_unreplicated_calls_total"))
	}
}

// meteredCalls returns how many calls of a kind some callers complete in a quarter of a second.
func meteredCalls(t *testing.T, nodes []*node, kind string, callers int) float64 {
	var calls atomic.Int64
	var running sync.WaitGroup
	end := time.Now().Add(time.Second / 4)
	for i := range callers {
		running.Go(func() {
			for n := nodes[i%len(nodes)]; time.Now().Before(end); calls.Add(1) {
				in := apitest.Request("sales", "client", fmt.Sprint(rand.IntN(1000)))
				in.Hits, in.Reserve = 10, kind == "reservation and settlement"
				if kind == "keyed report" {
					in.Report, in.IdempotencyKey = true, fmt.Sprint(rand.Uint64())
				}
				v, err := n.Check(t.Context(), in)
				if err == nil && in.GetReserve() {
					_, err = n.Settle(t.Context(), &weirv1.SettleRequest{Reservation: v.GetReservation(), Hits: 5})
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	return float64(calls.Load())
}
